package recipe

import (
	"quoin.dev/client/concurrency"
	"quoin.dev/client/recipe"
)

// RWMutex is a read-write lock that is granted in request order.
type RWMutex = recipe.RWMutex

// NewRWMutex returns the lock identified by the prefix.
func NewRWMutex(s *concurrency.Session, prefix string) *RWMutex { return recipe.NewRWMutex(s, prefix) }
