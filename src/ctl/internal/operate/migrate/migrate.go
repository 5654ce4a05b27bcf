// Package migrate rehearses and finalizes a migration from etcd.
package migrate

import (
	"errors"
	"fmt"
	"strings"

	"quoin.dev/api/rpctypes"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/operate/admin"
)

// Member is a member in a result. The fields mean the same as in the output of status.
type Member struct {
	Name                  string `json:"name"`
	ID                    string `json:"id"`
	Implementation        string `json:"implementation"`
	ImplementationVersion string `json:"implementation_version"`
}

func describe(members admin.Members) []Member {
	list := make([]Member, len(members))
	for i, m := range members {
		list[i] = Member{m.Listed.GetName(), fmt.Sprintf("%x", m.ID()), m.Software.Implementation, m.Software.Version}
	}
	return list
}

// versionOf returns the etcd version that a member implements.
func versionOf(m admin.Member) diagnosis.EtcdVersion {
	return diagnosis.ParseEtcdVersion(m.Status.GetVersion())
}

// withSoftware lists members as in "a (etcd 3.5.21), b (quoin 0.1.0)".
func withSoftware(members admin.Members) string {
	texts := make([]string, len(members))
	for i, m := range members {
		texts[i] = fmt.Sprintf("%s (%s)", m.Name(), m.Software)
	}
	return strings.Join(texts, ", ")
}

// explainDenial adds the next step to a missing permission.
func explainDenial(err error) error {
	if errors.Is(err, rpctypes.ErrPermissionDenied) || errors.Is(err, rpctypes.ErrUserNotFound) {
		return fmt.Errorf("%w; this command requires the root role: use --user, or the certificate of such a user", err)
	}
	return err
}
