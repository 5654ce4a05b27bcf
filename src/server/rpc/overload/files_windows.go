package overload

// OpenFilesLimit reports that Windows has no such limit.
func OpenFilesLimit() (limit uint64, ok bool) { return 0, false }
