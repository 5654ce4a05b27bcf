package peer

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/go-semver/semver"
)

// Paths of the protocol.
const (
	pathRaft     = "/raft"
	pathStream   = "/raft/stream"
	pathSnapshot = "/raft/snapshot"
	pathProbing  = "/raft/probing"
)

// Headers of the protocol.
const (
	headerFrom       = "X-Server-From"
	headerVersion    = "X-Server-Version"
	headerMinVersion = "X-Min-Cluster-Version"
	headerCluster    = "X-Etcd-Cluster-ID"
	headerPeerURLs   = "X-PeerURLs"
	headerTo         = "X-Raft-To"
	// headerProcess carries Gate.Process in requests and stream responses. etcd does not send it.
	headerProcess = "X-Quoin-Process"
	// headerSoftware is the standard HTTP header, set on stream responses. etcd does not send it.
	headerSoftware = "Server"
)

// Errors that both ends recognise by their text.
var (
	errIncompatibleVersion = errors.New("incompatible version")
	errClusterMismatch     = errors.New("cluster ID mismatch")
	errRemoved             = errors.New("removed member")
)

// oldVersion is the version assumed for a member that sends no version headers.
var oldVersion = semver.Version{Major: 2}

// streamVersions lists the older releases whose streams this member can read. The version check already rejects anything older.
// The list guards against a peer that skips that check.
var streamVersions = []string{"2.1", "2.2", "2.3", "3.0", "3.1", "3.2", "3.3", "3.4", "3.5", "3.6", "3.7"}

// formatID writes an id as it appears in URLs and headers; parseID reads it back.
func formatID(id uint64) string { return strconv.FormatUint(id, 16) }

func parseID(s string) (uint64, error) { return strconv.ParseUint(s, 16, 64) }

// identity holds the IDs, versions and URLs that the local member sends in headers and checks requests against.
type identity struct {
	local, cluster uint64
	version, min   semver.Version
	peerURLs       string
	process        string
}

// newIdentity panics if a version does not parse, since the versions are program constants.
func newIdentity(c Config) identity {
	parse := func(name, s string) semver.Version {
		v, err := semver.NewVersion(s)
		if err != nil {
			panic(fmt.Sprintf("peer: Config.%s must be a version like 3.7.3, found %q", name, s))
		}
		return *v
	}
	return identity{
		local: c.LocalID, cluster: c.ClusterID,
		version: parse("Version", c.Version), min: parse("MinVersion", c.MinVersion),
		peerURLs: strings.Join(c.PeerURLs, ","), process: c.Gate.Process(),
	}
}

// setHeaders sets the headers that every raft request carries.
func (id *identity) setHeaders(h http.Header) {
	h.Set(headerFrom, formatID(id.local))
	h.Set(headerVersion, id.version.String())
	h.Set(headerMinVersion, id.min.String())
	h.Set(headerCluster, formatID(id.cluster))
	h.Set(headerPeerURLs, id.peerURLs)
	id.setProcess(h)
}

func (id *identity) setProcess(h http.Header) {
	if id.process != "" {
		h.Set(headerProcess, id.process)
	}
}

// check validates the headers of a request: first the versions, then the cluster ID.
func (id *identity) check(h http.Header) error {
	remote, err := versionHeader(h, headerVersion)
	if err != nil || compareMinor(remote, id.min) < 0 {
		return errIncompatibleVersion
	}
	remoteMin, err := versionHeader(h, headerMinVersion)
	if err != nil || compareMinor(remoteMin, id.version) > 0 {
		return errIncompatibleVersion
	}
	if h.Get(headerCluster) != formatID(id.cluster) {
		return errClusterMismatch
	}
	return nil
}

// canRead reports whether this member can decode the stream of a peer that responded with headers h.
func (id *identity) canRead(h http.Header) bool {
	remote, err := versionHeader(h, headerVersion)
	if err != nil {
		return false
	}
	return compareMinor(remote, id.version) >= 0 ||
		slices.Contains(streamVersions, fmt.Sprintf("%d.%d", remote.Major, remote.Minor))
}

func versionHeader(h http.Header, name string) (semver.Version, error) {
	s := h.Get(name)
	if s == "" {
		return oldVersion, nil
	}
	v, err := semver.NewVersion(s)
	if err != nil {
		return semver.Version{}, err
	}
	return *v, nil
}

// compareMinor compares major and minor numbers; patches never matter on the wire.
func compareMinor(a, b semver.Version) int {
	return cmp.Or(cmp.Compare(a.Major, b.Major), cmp.Compare(a.Minor, b.Minor))
}
