package reads

// Copies returns how many ranges have a copy.
func (s *KV) Copies() int {
	s.copies.mu.Lock()
	defer s.copies.mu.Unlock()
	n := 0
	for e := s.copies.recent.Front(); e != nil; e = e.Next() {
		if e.Value.(*trackedRange).copy != nil {
			n++
		}
	}
	return n
}
