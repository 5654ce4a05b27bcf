package config

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/pkg/clusterurl"
	"quoin.dev/pkg/input"
)

// An unknown variable or key is normally ignored with a warning. That is unsafe if it was meant to say which cluster to join: each
// machine would bootstrap a cluster of its own, and all would look healthy. A member with data knows its cluster, and must keep
// starting, so the check has to wait until the data directory is known to be empty.

// bootstrapFlags are the settings that name a member's cluster.
var bootstrapFlags = []string{"initial-cluster", "discovery-srv", "discovery-endpoints"}

// ignoredSetting is an unknown or old setting that concerns the bootstrap.
type ignoredSetting struct {
	name, advice string
	// proxy means that the machine was not meant to be a member at all.
	proxy bool
}

// noteIgnored records an unknown setting if it concerns the bootstrap. flagName is name as a flag would be spelled, and spell does
// the reverse.
func (c *Config) noteIgnored(fs *flag.FlagSet, name, flagName, value string, spell func(string) string) {
	if plain, err := input.Value(value); err == nil {
		value = plain
	}
	meant, _ := similar(fs, flagName)
	old := oldSetting{Name: flagName, Value: value} // in another case or section
	switch {
	case value == "":
	case old.IsProxy() || old.IsDiscovery():
		c.ignored = append(c.ignored, ignoredSetting{name, old.Advice(), old.IsProxy()})
	case slices.Contains(bootstrapFlags, meant.name) && !listsOneMember(value):
		c.ignored = append(c.ignored, ignoredSetting{name: name, advice: "did you mean " + spell(meant.name) + "?"})
	}
}

func asKey(flagName string) string { return flagName }

// noteIgnoredVariables applies noteIgnored to the environment.
func (c *Config) noteIgnoredVariables(fs *flag.FlagSet, src Sources) {
	if src.Env == nil || src.Environ == nil {
		return
	}
	for _, name := range slices.Sorted(slices.Values(UnknownEnv(src.Environ()))) {
		value, _ := src.Env(name)
		c.noteIgnored(fs, name, strings.ReplaceAll(strings.TrimPrefix(strings.ToLower(name), "etcd_"), "_", "-"), value, EnvName)
	}
}

// CheckBootstrap returns an error if a member without data must not start, because a setting that was meant to name its cluster is
// invalid, misspelled or no longer exists.
func (c *Config) CheckBootstrap() error {
	alone := listsOneMember(c.Cluster.InitialCluster) && !c.Discovery.enabled() && c.Cluster.InitialClusterState != ClusterStateExisting
	for _, s := range c.ignored {
		switch {
		case s.proxy:
			return fmt.Errorf("%s is ignored, so this proxy would become a member; %s", s.name, s.advice)
		case alone:
			return fmt.Errorf("%s is ignored and there is no data in %s, so this member would bootstrap a separate cluster of its own; %s",
				s.name, c.DataDir, s.advice)
		}
	}
	return c.bootstrapErr
}

// checkInitialMembers checks the settings from which a member without data learns the initial members.
func (c *Config) checkInitialMembers() error {
	switch {
	case c.Name == "":
		return errors.New("--name must not be empty")
	case !c.explicit["initial-cluster"] && strings.ContainsAny(c.Name, ",="):
		return fmt.Errorf(`--name must not contain "," or "=", which are separators in --initial-cluster (set to %q)`, c.Name)
	}
	if _, err := clusterurl.ParseFounders(c.Cluster.InitialCluster); err != nil {
		return withHint(fmt.Errorf("--initial-cluster: error setting up initial cluster: %w", err), clusterForm)
	}
	return c.Discovery.checkClient()
}

func listsOneMember(initialCluster string) bool {
	members, err := clusterurl.ParseFounders(initialCluster)
	return err == nil && len(members) == 1
}
