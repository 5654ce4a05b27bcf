package watches

// Count returns how many watchers clients have, and how many watches of the cluster serve them.
func (s *Server) Count() (watchers, feeds int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	count := func(f *feed) {
		f.mu.Lock()
		defer f.mu.Unlock()
		watchers += len(f.readers)
		feeds++
	}
	for _, of := range s.sources {
		if of.shared != nil {
			count(of.shared)
		}
		for _, f := range of.catchUp {
			count(f)
		}
	}
	return watchers, feeds
}
