// Package authpb has users, roles and permissions as they are stored and returned.
package authpb

// Short names for the permission types.
const (
	READ      = Permission_READ
	WRITE     = Permission_WRITE
	READWRITE = Permission_READWRITE
)
