// Package redirect tests with etcd's retrying Go client that a member which cannot serve sends its clients to the others, and that a
// client with nowhere else to go loses nothing by that.
//
// INTEROP_REDIRECT=all adds more faults, longer outages, distant members and elections.
// INTEROP_REDIRECT_BASE names a server binary without redirects, which the outages then run on too. The default for that is quoin
// with the feature gate off. With -v, the tests print the attempts and the client log lines of each request.
package redirect
