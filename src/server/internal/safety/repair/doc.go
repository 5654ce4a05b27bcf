// Package repair finds damage in a member's files, replaces them before raft runs, and serves the peers that do so.
//
// Package datadir tells damage from mistakes and changes the files. This package decides when it is safe to.
//
// A damaged database is replaced by a peer's. The WAL stays, so the member keeps every promise that it has made.
//
//   - The peer has the same history, and has applied only committed entries. So its database is a state that this member has had or
//     would reach, with or without a quorum. It is verified before any file moves, and is no older than the start of the WAL.
//   - If the WAL has the database's last entry, the logs agree up to there, and the WAL continues it. Otherwise the WAL has nothing
//     after that entry that could ever be committed, and the database is installed like a snapshot from the leader.
//   - First the member moves to the peer's term, as a message from the peer would make it. Otherwise it could tell a deposed leader
//     that it has entries which that leader's log contradicts.
//
// A damaged WAL may have held votes and acknowledged entries, so no part of it is used. The member starts empty and knows that it
// has forgotten; package fence makes that safe. Its files may be the only copy of a write until a peer has completed a linearizable
// read without it, and has thereby reached all that they are known to hold. Nothing changes before that.
//
// If all voters are up and none can help, they may be waiting for this member, which then does with what there is:
//
//   - A WAL that only lacks its end is used as a rolled-back one; datadir/copied.go has the argument. A copy of a running member does
//     not wait for the voters first.
//   - A database is rebuilt if the WAL goes back to the bootstrap. Otherwise a rolled-back peer may send its own, which holds only
//     committed entries like any other. Neither happens while those logs lack a commit that the damaged database may hold.
//
// Files are moved aside, and none is deleted until the member is repaired.
package repair
