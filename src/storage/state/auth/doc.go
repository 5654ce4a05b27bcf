// Package auth authorizes requests against the users, roles and permissions that the raft log defines.
package auth
