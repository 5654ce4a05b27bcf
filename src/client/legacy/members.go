package legacy

import (
	"context"
	"net/http"
	"net/url"
)

// Member is a member of the cluster.
type Member struct {
	ID         string   `json:"id"`
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
}

// MembersAPI lists and changes the members of the cluster.
type MembersAPI interface {
	List(ctx context.Context) ([]Member, error)
	// Add announces a member, which can be started then.
	Add(ctx context.Context, peerURL string) (*Member, error)
	Remove(ctx context.Context, mID string) error
	// Update replaces the peer URLs of a member.
	Update(ctx context.Context, mID string, peerURLs []string) error
	// Leader returns the member that leads.
	Leader(ctx context.Context) (*Member, error)
}

type members struct{ client Client }

// NewMembersAPI returns the MembersAPI of a client.
func NewMembersAPI(c Client) MembersAPI { return &members{c} }

func (m *members) List(ctx context.Context) ([]Member, error) {
	var all struct {
		Members []Member `json:"members"`
	}
	err := m.do(ctx, http.MethodGet, "", nil, &all)
	return all.Members, err
}

func (m *members) Add(ctx context.Context, peerURL string) (*Member, error) {
	added := &Member{}
	if err := m.do(ctx, http.MethodPost, "", []string{peerURL}, added); err != nil {
		return nil, err
	}
	return added, nil
}

func (m *members) Remove(ctx context.Context, mID string) error {
	return m.do(ctx, http.MethodDelete, mID, nil, nil)
}

func (m *members) Update(ctx context.Context, mID string, peerURLs []string) error {
	return m.do(ctx, http.MethodPut, mID, peerURLs, nil)
}

func (m *members) Leader(ctx context.Context) (*Member, error) {
	leader := &Member{}
	if err := m.do(ctx, http.MethodGet, "leader", nil, leader); err != nil {
		return nil, err
	}
	return leader, nil
}

func (m *members) do(ctx context.Context, method, id string, peerURLs []string, into any) error {
	r := request{method: method, path: "/v2/members"}
	if id != "" {
		r.path += "/" + url.PathEscape(id)
	}
	if peerURLs != nil {
		r.json = map[string][]string{"peerURLs": peerURLs}
	}
	return doJSON(ctx, m.client, r, into)
}
