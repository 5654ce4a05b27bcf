//go:build !unix

package mountpoint

func device(string) (id uint64, known bool) { return 0, false }
