package command

import (
	"context"
	"errors"
	"fmt"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/pkg/cli"
)

// memberRef is an argument that is a member's ID or name.
type memberRef struct {
	text  string
	id    uint64
	notID error // etcdctl's error if text is no ID
}

func newMemberRef(text string) memberRef {
	id, err := admin.ParseID(text)
	return memberRef{text, id, err}
}

// memberArg returns the member that the only argument refers to.
func memberArg(args []string) (memberRef, error) {
	if len(args) != 1 {
		return memberRef{}, cli.BadArgs("member ID is not provided")
	}
	ref := newMemberRef(args[0])
	if ref.notID != nil {
		ref.notID = fmt.Errorf("bad member ID arg (%w), expecting ID in Hex", ref.notID)
	}
	return ref, nil
}

func (a *app) memberArgHelp(arg string) string {
	return arg + " is the member's name, or its hexadecimal ID from `" + a.Name + " member list`.\n" +
		"etcdctl accepts only the ID. A member has no name until it has started."
}

// withMember calls do with the ID of a member. Text that is a valid ID is sent as one, as etcdctl does. It counts as a name only if
// no member has that ID.
func (a *app) withMember(ctx context.Context, c *client.Client, ref memberRef, do func(id uint64) error) error {
	var asID error
	if ref.notID == nil {
		if asID = do(ref.id); !errors.Is(asID, rpctypes.ErrMemberNotFound) && !errors.Is(asID, rpctypes.ErrBadLeaderTransferee) {
			return asID
		}
	}
	list, err := c.MemberList(ctx)
	switch named := admin.Match(list.GetMembers(), ref.text); {
	case len(named) > 1:
		return cli.Exit(cli.BadArguments, admin.Ambiguous(named))
	case len(named) == 1 && (asID == nil || named[0].ID != ref.id):
		return do(named[0].ID)
	case asID != nil:
		return asID
	case err != nil:
		return failed(err)
	case a.Name == etcdctlName: // scripts may match the message
		return cli.Exit(cli.BadArguments, ref.notID)
	}
	return cli.BadArgs(admin.NoMatch(list.Members, ref.text))
}
