package spec

import (
	"fmt"
	"regexp"
	"strings"
)

// Origin says where a release is published. It differs between forks of one commit, so it affects only the provenance, install.sh and the
// chart, and never a binary, archive, package or image. Either field may be empty.
type Origin struct {
	Source string // URL of the Git repository
	Image  string // repository of the default image, without a tag
}

// Both values are written into shell commands and YAML, so these patterns admit nothing that needs quoting.
var (
	sourceURL       = regexp.MustCompile(`^https://[\w.-]+(:\d+)?(/[\w.-]+)+$`)
	imageRepository = regexp.MustCompile(`^\w[\w.-]*(:\d+)?(/[\w.-]+)+$`)
)

// NewOrigin checks and normalizes the addresses. Registries accept only lowercase names, unlike GitHub.
func NewOrigin(source, image string) (Origin, error) {
	o := Origin{Source: strings.TrimSuffix(strings.TrimSuffix(source, "/"), ".git"), Image: strings.ToLower(image)}
	if source != "" && !sourceURL.MatchString(o.Source) {
		return Origin{}, fmt.Errorf("%q is not a repository URL like https://example.com/team/quoin", source)
	}
	if image != "" && !imageRepository.MatchString(o.Image) {
		return Origin{}, fmt.Errorf("%q is not an image repository like example.com/team/quoin", image)
	}
	return o, nil
}

// Downloads returns the URL of the directory from which GitHub serves the files of a version, or "" without a Source.
func (o Origin) Downloads(version string) string {
	if o.Source == "" {
		return ""
	}
	return o.Source + "/releases/download/v" + version
}
