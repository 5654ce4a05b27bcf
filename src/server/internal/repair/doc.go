// Package repair replaces a member's damaged files before raft runs, and tracks damage and repairs.
package repair
