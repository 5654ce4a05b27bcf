// Package embed starts a member inside a Go program: its listeners, the member itself, and the services on top of it.
//
// Settings are a config.Config. Use config.Default for a single member on the usual ports, config.Parse for a command line, or
// Private for a store without listeners. Start starts the member, Wait waits until it serves, Client
// connects to it in memory, and Stop shuts it down:
//
//	server, err := embed.Start(embed.Private(dir), nil)
//	...
//	defer server.Stop()
//	store, err := server.Client()
//
// A program may run many servers, of one cluster or of several, as long as each has a data directory of its own. Nothing is
// global. A member reports a fatal error through Failed and does not exit the process.
//
// # Disk damage
//
// A member that finds its database damaged rejects requests, gives up leadership, and reports an error for which damage.As of
// package quoin.dev/pkg/damage is not nil. It does not restart itself. Call Stop and then Start again, or exit and let a supervisor do
// that: a start repairs the files from the other members. It blocks until they can help, or until Options.Context ends. A
// single-member cluster fails to start instead, with an error that names the file and the `quoinutl salvage` command.
//
// # Programs written for etcd
//
// StartEtcd, Config, Etcd and related names match go.etcd.io/etcd/server/v3/embed, so that a
// program only needs to change its import paths:
//
//	cfg := embed.NewConfig()
//	cfg.Dir = dir
//	e, err := embed.StartEtcd(cfg)
//	...
//	defer e.Close()
//	<-e.Server.ReadyNotify()
//	store := v3client.New(e.Server)
//
// They wrap Start. StartEtcd either honors a Config field or fails with an error that names the field.
package embed
