package v2layout

import (
	"strconv"
	"time"
)

// Exported is a file or directory of a v2 store. It is one JSON line in the file that quoinutl writes and quoin-proxy loads.
type Exported struct {
	Path       string     `json:"key"`
	Dir        bool       `json:"dir,omitempty"`
	Value      string     `json:"value,omitempty"`
	Expiration *time.Time `json:"expiration,omitempty"`
	// InOrder is the highest name of an in-order key in the directory. Later in-order keys must have higher names.
	InOrder int64 `json:"inOrder,omitempty"`
}

// Number parses the name of an in-order key. It returns 0 for other names.
func Number(name string) int64 {
	if len(name) != 20 {
		return 0
	}
	n, err := strconv.ParseInt(name, 10, 64)
	if err != nil || n < 0 {
		return 0
	}
	return n
}
