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
