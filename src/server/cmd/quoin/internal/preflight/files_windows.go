package preflight

// hasModes is false because file mode bits do not control access on Windows.
const hasModes = false

// writable always succeeds, because checking would require a write.
func writable(string) error { return nil }
