// Package version holds quoin's two version numbers: the etcd API version and the product version.
package version

import (
	"fmt"
	"runtime"
)

const (
	// API is the version of the etcd API that this code implements. Members negotiate the cluster version with it, and /version
	// reports it as etcdserver.
	API = "3.7.5"

	// MinCluster is the oldest cluster version that a member of this code can join.
	MinCluster = "3.0.0"
)

// Product is the version of quoin itself. It says nothing about wire compatibility. Release builds set it with a linker flag.
// The value here is the version under development, maintained by `go run ./tools/release modules update-versions`.
var Product = "0.7.0"

// GitSHA is the commit of the build, set by the linker; empty in a plain `go build`.
var GitSHA string

// Text is what --version prints: the API version first, on the line that scripts written for etcd look for.
func Text() string {
	sha := GitSHA
	if sha == "" {
		sha = "unknown (plain go build)"
	}
	return fmt.Sprintf("etcd Version: %s\nquoin Version: %s\nGit SHA: %s\nGo Version: %s\nGo OS/Arch: %s/%s\n",
		API, Product, sha, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
