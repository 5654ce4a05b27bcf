//go:build norangestream

package main

import "context"

func (c *client) list(ctx context.Context) error { return c.listWithRange(ctx) }
