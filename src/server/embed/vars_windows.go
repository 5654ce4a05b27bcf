package embed

// openFilesLimit reports that Windows has no such limit.
func openFilesLimit() (limit uint64, ok bool) { return 0, false }
