// Package auth authorizes requests against the users, roles and permissions that the raft log defines.
//
// This package is part of quoin's implementation and is not meant for import by other programs.
package auth
