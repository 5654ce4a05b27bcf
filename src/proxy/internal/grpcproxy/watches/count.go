package watches

// Count returns how many watchers clients have, and how many watches of the cluster serve them.
func (s *Server) Count() (watchers, feeds int) {
	all := s.all()
	for _, f := range all {
		f.mu.Lock()
		watchers += len(f.readers)
		f.mu.Unlock()
	}
	return watchers, len(all)
}
