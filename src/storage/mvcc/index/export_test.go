package index

// Put is PutRow for a row without a size.
func (x *Index) Put(key []byte, mod Rev, leased bool) Meta {
	return x.PutRow(key, mod, leased, func(Meta) int { return 0 })
}
