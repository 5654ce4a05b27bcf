//go:build !unix

package volume

func device(string) (id uint64, known bool) { return 0, false }
