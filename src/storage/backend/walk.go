package backend

// Walk flushes and then visits every bucket of the file in name order, including unknown buckets. It calls fn once with only
// the bucket name, then once per row, and returns fn's first error. The bytes are valid only during the call. Walk sees one
// consistent state of the file and pins its pages until it returns.
func (b *Backend) Walk(fn func(bucket, key, value []byte) error) error {
	view, err := b.flushed()
	if err != nil {
		return err
	}
	defer view.Close()
	for _, in := range view.tx.all {
		if err := fn(in.Name, nil, nil); err != nil {
			return err
		}
		if err := view.scanFile(in, nil, nil, func(key, value []byte) error { return fn(in.Name, key, value) }); err != nil {
			return err
		}
	}
	return nil
}
