//go:build linux

package runner

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/quoin/robustness/fault"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/binaries"
	"quoin.dev/quoin/robustness/plan"
	"quoin.dev/quoin/robustness/scenario"
)

// Companions that some scenarios need.
const (
	proxyName = "quoin-proxy"
	utlName   = "quoinutl"
)

// skipReason explains why a scenario cannot run on the supplied servers. It returns "" if it can, or if the lab builds the servers.
func (o Options) skipReason(ctx context.Context) string {
	const source = " from quoin's source, so it cannot use --server"
	switch {
	case len(o.Servers) == 0:
		return ""
	case o.Build.Mutant != "":
		return "--mutant builds the server" + source
	case o.Build.Race:
		return "--race builds the server" + source
	case o.Scenario.Clock:
		return "this scenario builds a server with an adjustable clock" + source
	}
	if _, missing := o.suppliedMembers(); missing != "" {
		return "needs a --server that is " + missing
	}
	if !o.OnlyQuoin() {
		switch {
		case o.needsData():
			return "tests recovery from data loss, which needs quoin on every member"
		case o.Scenario.MemoryBytes > 0:
			return "tests the memory budget, which needs quoin on every member"
		}
	}
	for _, name := range o.companions() {
		if binaries.Find(name, o.Servers) == "" {
			return "needs " + name + " in the directory of the server or of quoin-lab"
		}
	}
	_, reason := o.suppliedFlags(ctx)
	return reason
}

// OnlyQuoin reports whether every member starts as quoin, of any release.
func (o Options) OnlyQuoin() bool {
	if len(o.Servers) > 0 {
		members, _ := o.suppliedMembers()
		return !slices.ContainsFunc(members, func(b history.Binary) bool { return b.Name != binaries.Quoin })
	}
	names := o.Members
	if len(names) == 0 {
		names = o.Scenario.Members
	}
	return !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(scenario.Releases(), name) })
}

// suppliedFlags returns the scenario's flags in a spelling that all members accept, or the reason why there is none. etcd 3.5 knows
// some flags only with the prefix "experimental-".
func (o Options) suppliedFlags(ctx context.Context) (flags []string, reason string) {
	members, _ := o.suppliedMembers()
	members = slices.Compact(members)
	rejecting := func(flag string) int {
		return slices.IndexFunc(members, func(b history.Binary) bool { return !binaries.Accepts(ctx, b.Path, flag) && ctx.Err() == nil })
	}
	for _, flag := range o.Scenario.Flags {
		if i := rejecting(flag); i >= 0 {
			older := strings.Replace(flag, "--", "--experimental-", 1)
			if rejecting(older) >= 0 {
				return nil, fmt.Sprintf("%s %s does not accept %s", members[i].Name, members[i].Version, flag)
			}
			flag = older
		}
		flags = append(flags, flag)
	}
	return flags, ""
}

// suppliedMembers assigns the servers to the members round-robin. If the scenario requires particular implementations, it assigns those
// instead, and missing names one that was not supplied.
func (o Options) suppliedMembers() (members []history.Binary, missing string) {
	particular := slices.ContainsFunc(o.Scenario.Members, func(name string) bool { return name != scenario.Quoin })
	if !particular {
		for i := range o.Scenario.Members {
			members = append(members, o.Servers[i%len(o.Servers)])
		}
		return members, ""
	}
	// Every such scenario involves quoin, if only as the target of an upgrade.
	for _, name := range append(slices.Clone(o.Scenario.Members), scenario.Quoin) {
		b, wanted, ok := o.supplied(name)
		if !ok {
			return nil, wanted
		}
		members = append(members, b)
	}
	return members[:len(o.Scenario.Members)], ""
}

// supplied returns the first server that matches a scenario's name for one, and a description of what matches.
func (o Options) supplied(name string) (b history.Binary, wanted string, ok bool) {
	wanted = binaries.Quoin
	matches := func(b history.Binary) bool { return b.Name == binaries.Quoin }
	if version, isEtcd := versions[name]; isEtcd {
		minor := version[:strings.LastIndex(version, ".")]
		wanted = "etcd " + minor
		matches = func(b history.Binary) bool { return b.Name == binaries.Etcd && strings.HasPrefix(b.Version, minor+".") }
	}
	if release, ok := findRelease(name); ok {
		wanted = "quoin " + release.Version
		matches = func(b history.Binary) bool { return b.Name == binaries.Quoin && b.Version == release.Version }
	}
	i := slices.IndexFunc(o.Servers, matches)
	if i < 0 {
		return b, wanted, false
	}
	return o.Servers[i], wanted, true
}

// needsData reports whether the plan has a fault that replaces data directories.
func (o Options) needsData() bool {
	return slices.ContainsFunc(o.Plan.Steps, func(s plan.Step) bool {
		kind, _ := fault.Find(s.Fault) // an unknown kind fails when it is injected
		return kind.Needs.Data
	})
}

// companions returns the programs that the run needs besides the servers.
func (o Options) companions() (names []string) {
	if o.Scenario.Proxy {
		names = append(names, proxyName)
	}
	if o.needsData() {
		names = append(names, utlName)
	}
	return names
}

// replayFlags returns the flags with which `quoin-lab replay` uses the same servers.
func (o Options) replayFlags() (flags []string) {
	for _, s := range o.Servers {
		flags = append(flags, "--server", s.Path)
	}
	if len(o.Members) > 0 {
		flags = append(flags, "--members", strings.Join(o.Members, ","))
	}
	if o.Build.Mutant != "" {
		flags = append(flags, "--mutant", o.Build.Mutant)
	}
	if o.Build.Race {
		flags = append(flags, "--race")
	}
	return flags
}
