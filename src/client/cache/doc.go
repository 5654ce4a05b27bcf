// Package cache serves reads and watches from an in-memory copy of one key prefix.
//
// One watch feeds the copy, however many readers and watchers there are:
//
//	c, err := cache.New(cli, "/services/")
//	...
//	defer c.Close()
//	resp, err := c.Get(ctx, "/services/api/", client.WithPrefix())
//	for r := range c.Watch(ctx, "/services/api/", client.WithPrefix(), client.WithRev(resp.Header.Revision+1)) {
//
// Get is as consistent as the client's Get. The cache reads the cluster's revision and responds once the copy has reached it.
// Concurrent readers share that request. With client.WithSerializable the cache responds immediately, and the revisions of such
// responses never decrease.
//
// The cache forwards to the cluster whatever it cannot serve, so every call has the same result as without a cache.
// It forwards keys outside the prefix, past revisions, sorted reads, slow watchers and watches that start before its
// history. It forwards everything while there is no copy: before it is loaded, when it would exceed WithMaxBytes, and
// while the cluster is unreachable.
package cache
