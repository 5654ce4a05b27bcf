// Package rpctypes re-exports quoin.dev/api/rpctypes under the path that etcd's API module uses.
package rpctypes

import "quoin.dev/api/rpctypes"

// Metadata keys and values of requests.
const (
	MetadataRequireLeaderKey    = rpctypes.MetadataRequireLeaderKey
	MetadataHasLeader           = rpctypes.MetadataHasLeader
	MetadataClientAPIVersionKey = rpctypes.MetadataClientAPIVersionKey
	TokenFieldNameGRPC          = rpctypes.TokenFieldNameGRPC
	TokenFieldNameSwagger       = rpctypes.TokenFieldNameSwagger
)

// Texts that etcd does not have; see api/rpctypes.
const (
	RepairingText       = rpctypes.RepairingText
	WaitingText         = rpctypes.WaitingText
	OutvotedText        = rpctypes.OutvotedText
	RedirectText        = rpctypes.RedirectText
	MetadataRedirectKey = rpctypes.MetadataRedirectKey
	UserAgent           = rpctypes.UserAgent
	QuorumHealthService = rpctypes.QuorumHealthService
)

type (
	// EtcdError is the client-side form of an error that a member returned.
	EtcdError = rpctypes.EtcdError
	// TokenFieldNameGRPCKey is the key under which a context holds the authentication token of its request.
	TokenFieldNameGRPCKey = rpctypes.TokenFieldNameGRPCKey
)

// Error returns the EtcdError for an error that carries the text of a known wire error, and any other error unchanged.
func Error(err error) error { return rpctypes.Error(err) }

// ErrorDesc returns the text of an error without the "rpc error" prefix of a gRPC status.
func ErrorDesc(err error) string { return rpctypes.ErrorDesc(err) }
