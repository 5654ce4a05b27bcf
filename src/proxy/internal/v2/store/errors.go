package store

import "fmt"

// Error is an error of the v2 API.
type Error struct {
	Code    int    `json:"errorCode"`
	Message string `json:"message"`
	Cause   string `json:"cause,omitempty"`
	Index   int64  `json:"index"`
	Meta    Meta   `json:"-"`
	// LoggedOut is set if the cluster could not authenticate the request's user. The request had no effect.
	LoggedOut bool `json:"-"`
}

// Error implements error.
func (e *Error) Error() string {
	return fmt.Sprintf("%d: %s (%s) [%d]", e.Code, e.Message, e.Cause, e.Index)
}

// Codes of errors.
const (
	KeyNotFound       = 100
	CompareFailed     = 101
	NotFile           = 102
	NotDirectory      = 104
	KeyExists         = 105
	RootReadOnly      = 107
	DirectoryNotEmpty = 108
	Unauthorized      = 110
	PrevValueRequired = 201
	TTLNotNumber      = 202
	IndexNotNumber    = 203
	InvalidField      = 209
	InvalidForm       = 210
	RefreshWithValue  = 211
	RefreshWithoutTTL = 212
	RaftInternal      = 300
	HistoryCleared    = 401
)

var messages = map[int]string{
	KeyNotFound:       "Key not found",
	CompareFailed:     "Compare failed",
	NotFile:           "Not a file",
	NotDirectory:      "Not a directory",
	KeyExists:         "Key already exists",
	RootReadOnly:      "Root is read only",
	DirectoryNotEmpty: "Directory not empty",
	Unauthorized:      "The request requires user authentication",
	PrevValueRequired: "PrevValue is Required in POST form",
	TTLNotNumber:      "The given TTL in POST form is not a number",
	IndexNotNumber:    "The given index in POST form is not a number",
	InvalidField:      "Invalid field",
	InvalidForm:       "Invalid POST form",
	RefreshWithValue:  "Value provided on refresh",
	RefreshWithoutTTL: "A TTL must be provided on refresh",
	RaftInternal:      "Raft Internal Error",
	HistoryCleared:    "The event in requested index is outdated and cleared",
}

// NewError returns an error with the message of its code.
func NewError(code int, cause string) *Error {
	return &Error{Code: code, Message: messages[code], Cause: cause}
}
