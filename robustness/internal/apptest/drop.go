package apptest

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"

	"quoin.dev/quoin/robustness/internal/clientcheck"
	"quoin.dev/quoin/robustness/internal/relay"
)

// This file has the faults that lose single messages. They return as soon as the relays wait for one, because the caller may send it.

func (f *injection) loseResponse(context.Context) error {
	matches := func(r clientcheck.Request, x relay.Exchange) bool {
		switch {
		case x.Response == nil:
			return false
		case r == clientcheck.Request{}:
			return x.Write != ""
		}
		return r.DoneIn(x.Request, x.Response)
	}
	f.drop("the response to the next ", "committed write", matches, func(r clientcheck.Request, x relay.Exchange) string {
		if x.Write == "" {
			return "a " + r.String() + " was executed, but its connection was reset"
		}
		return "the " + x.Write + " committed, but its connection was reset"
	})
	return nil
}

func (f *injection) loseDelete(context.Context) error {
	matches := func(r clientcheck.Request, x relay.Exchange) bool {
		return x.Response == nil && cmp.Or(r, clientcheck.AnyDelete).AskedIn(x.Request)
	}
	f.drop("the next ", "delete", matches, func(clientcheck.Request, relay.Exchange) string {
		return "the connection of a delete was reset before a member received it"
	})
	return nil
}

// drop loses one message for each request of the aim. Without an aim, it loses one that is described by unaimed, and passes the zero Request.
func (f *injection) drop(
	what, unaimed string, matches func(clientcheck.Request, relay.Exchange) bool, proof func(clientcheck.Request, relay.Exchange) string,
) {
	all, noun := f.aim.requests, "request"
	if len(all) == 0 {
		all, noun = []clientcheck.Request{{}}, strings.TrimPrefix(unaimed, "committed ")
	}
	var dropped atomic.Int64
	f.begin("dropping "+what+cmp.Or(f.aim.String(), unaimed), func() string {
		if int(dropped.Load()) < len(all) {
			return ""
		}
		return reached(count(len(all), noun))
	})
	waiting := slices.Clone(all) // The network's lock guards it.
	f.net.Set(relay.Rules{
		Drop: func(x relay.Exchange) bool {
			i := slices.IndexFunc(waiting, func(r clientcheck.Request) bool { return matches(r, x) })
			if i >= 0 {
				waiting = slices.Delete(waiting, i, i+1)
			}
			return i >= 0
		},
		Dropped: func(x relay.Exchange) {
			f.prove("%s", proof(all[slices.IndexFunc(all, func(r clientcheck.Request) bool { return matches(r, x) })], x))
			dropped.Add(1)
		},
	})
}
