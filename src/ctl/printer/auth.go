package printer

import (
	"bytes"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/pkg/plain"
)

// Change is the response to a change of users, roles or permissions. It only acknowledges the change.
type Change interface {
	proto.Message
	marshaler
	GetHeader() *pb.ResponseHeader
}

// Verdict tells whether a user may do something, and why.
type Verdict struct {
	keys.Verdict
	User   string
	Roles  []string // the user's roles
	Action string
	// Access is the permission type that the action requires.
	Access        client.PermissionType
	Key, RangeEnd []byte
	// AuthEnabled is true if the cluster enforces permissions.
	AuthEnabled bool
}

// Changed writes the human-readable sentence instead of the response.
func (s *simple) Changed(sentence string, _ Change) error {
	plain.Fprintln(s.out, sentence)
	return s.out.Flush()
}

func (s *simple) AuthStatus(r *pb.AuthStatusResponse) error {
	plain.Fprintf(s.out, "Authentication Status: %t\nAuthRevision: %d\n", r.GetEnabled(), r.GetAuthRevision())
	return s.out.Flush()
}

func (s *simple) UserGet(name string, r *pb.AuthUserGetResponse) error {
	plain.Fprintf(s.out, "User: %s\nRoles:", name)
	for _, role := range r.GetRoles() {
		plain.Fprintf(s.out, " %s", role)
	}
	s.out.WriteByte('\n')
	return s.out.Flush()
}

func (s *simple) UserList(r *pb.AuthUserListResponse) error { return s.lines(r.GetUsers()) }
func (s *simple) RoleList(r *pb.AuthRoleListResponse) error { return s.lines(r.GetRoles()) }

func (s *simple) lines(names []string) error {
	for _, name := range names {
		plain.Fprintln(s.out, name)
	}
	return s.out.Flush()
}

func (s *simple) RoleGet(role string, r *pb.AuthRoleGetResponse) error {
	plain.Fprintf(s.out, "Role %s\n", role)
	for _, part := range []struct {
		title string
		kind  client.PermissionType
	}{{"KV Read:", client.PermRead}, {"KV Write:", client.PermWrite}} {
		plain.Fprintln(s.out, part.title)
		for _, p := range r.GetPerm() {
			if p.GetPermType() == part.kind || p.GetPermType() == client.PermReadWrite {
				s.permissionRange(p)
			}
		}
	}
	return s.out.Flush()
}

// permissionRange writes exact keys to a script, as get does.
func (s *simple) permissionRange(p *authpb.Permission) {
	text := formatRange(p.GetKey(), p.GetRangeEnd(), asIs)
	if s.terminal {
		text = plain.Line(text)
	}
	s.out.WriteString("\t" + text + "\n")
}

func (s *simple) Verdict(v Verdict) error {
	may := "may"
	if !v.Granted {
		may = "may not"
	}
	plain.Fprintf(s.out, "%s %s %s %s\n", v.User, may, v.Action, formatRange(v.Key, v.RangeEnd, oneLine))
	for _, g := range v.By {
		plain.Fprintf(s.out, "\trole %s has %s on %s\n", g.Role, g.Permission.GetPermType(),
			formatRange(g.Permission.GetKey(), g.Permission.GetRangeEnd(), oneLine))
	}
	switch {
	case v.Granted:
	case len(v.Roles) == 0:
		s.out.WriteString("\tthe user has no roles\n")
	case len(v.RangeEnd) > 0:
		plain.Fprintf(s.out, "\tnone of the user's roles (%s) has %s on %s, the first key that is not covered\n",
			strings.Join(v.Roles, ", "), v.Access, oneLine(v.Missing))
	default:
		plain.Fprintf(s.out, "\tnone of the user's roles (%s) has %s on %s\n", strings.Join(v.Roles, ", "), v.Access, oneLine(v.Missing))
	}
	if !v.AuthEnabled {
		s.out.WriteString("\tauthentication is disabled, so permissions are not enforced\n")
	}
	return s.out.Flush()
}

// formatRange formats a single key or a half-open key range for display.
func formatRange(key, end []byte, show func([]byte) string) string {
	prefix := ""
	if len(key) > 0 && client.GetPrefixRangeEnd(string(key)) == string(end) {
		prefix = fmt.Sprintf(" (prefix %s)", show(key))
	}
	switch {
	case len(end) == 0:
		return show(key)
	case bytes.Equal(end, []byte{0}):
		return fmt.Sprintf("[%s, <open ended>%s", show(key), prefix)
	default:
		return fmt.Sprintf("[%s, %s)%s", show(key), show(end), prefix)
	}
}

// asIs formats a key without quotes, as etcdctl does.
func asIs(key []byte) string { return string(key) }

func (f *fields) Changed(_ string, r Change) error {
	f.header(r.GetHeader())
	return f.out.Flush()
}

func (f *fields) RoleGet(_ string, r *pb.AuthRoleGetResponse) error {
	f.header(r.GetHeader())
	for _, p := range r.GetPerm() {
		f.line("PermType", " "+p.GetPermType().String()) // etcdctl prints the extra space too
		f.quoted("Key", string(p.GetKey()))
		f.quoted("RangeEnd", string(p.GetRangeEnd()))
	}
	return f.out.Flush()
}

func (f *fields) RoleList(r *pb.AuthRoleListResponse) error {
	f.header(r.GetHeader())
	plain.Fprintf(f.out, "%q :", "Roles")
	for _, role := range r.GetRoles() {
		plain.Fprintf(f.out, " %q", role)
	}
	f.out.WriteByte('\n')
	return f.out.Flush()
}

func (j *jsonFormat) Changed(_ string, r Change) error                  { return j.document(r) }
func (j *jsonFormat) AuthStatus(r *pb.AuthStatusResponse) error         { return j.document(r) }
func (j *jsonFormat) UserGet(_ string, r *pb.AuthUserGetResponse) error { return j.document(r) }
func (j *jsonFormat) UserList(r *pb.AuthUserListResponse) error         { return j.document(r) }
func (j *jsonFormat) RoleGet(_ string, r *pb.AuthRoleGetResponse) error { return j.document(r) }
func (j *jsonFormat) RoleList(r *pb.AuthRoleListResponse) error         { return j.document(r) }

// Verdict encodes each permission as in a RoleGet response.
func (j *jsonFormat) Verdict(v Verdict) error {
	type grant struct {
		Role       string             `json:"role"`
		Permission *authpb.Permission `json:"perm"`
	}
	by := []grant{}
	for _, g := range v.By {
		by = append(by, grant{g.Role, g.Permission})
	}
	return j.document(struct {
		User     string   `json:"user"`
		Roles    []string `json:"roles"`
		Action   string   `json:"action"`
		Key      []byte   `json:"key"`
		RangeEnd []byte   `json:"range_end,omitempty"`
		Granted  bool     `json:"granted"`
		By       []grant  `json:"by"`
		Missing  []byte   `json:"missing,omitempty"`
		Enabled  bool     `json:"authEnabled"`
	}{v.User, append([]string{}, v.Roles...), v.Action, v.Key, v.RangeEnd, v.Granted, by, v.Missing, v.AuthEnabled})
}

func (p *protobuf) Changed(_ string, r Change) error                  { return p.write(r) }
func (p *protobuf) AuthStatus(r *pb.AuthStatusResponse) error         { return p.write(r) }
func (p *protobuf) UserGet(_ string, r *pb.AuthUserGetResponse) error { return p.write(r) }
func (p *protobuf) UserList(r *pb.AuthUserListResponse) error         { return p.write(r) }
func (p *protobuf) RoleGet(_ string, r *pb.AuthRoleGetResponse) error { return p.write(r) }
func (p *protobuf) RoleList(r *pb.AuthRoleListResponse) error         { return p.write(r) }

func (u unsupported) Changed(string, Change) error                  { return u.refuse() }
func (u unsupported) AuthStatus(*pb.AuthStatusResponse) error       { return u.refuse() }
func (u unsupported) UserGet(string, *pb.AuthUserGetResponse) error { return u.refuse() }
func (u unsupported) UserList(*pb.AuthUserListResponse) error       { return u.refuse() }
func (u unsupported) RoleGet(string, *pb.AuthRoleGetResponse) error { return u.refuse() }
func (u unsupported) RoleList(*pb.AuthRoleListResponse) error       { return u.refuse() }
func (u unsupported) Verdict(Verdict) error                         { return u.refuse() }
