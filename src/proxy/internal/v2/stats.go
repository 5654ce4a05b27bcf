package v2

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/version"
	"quoin.dev/client"
	"quoin.dev/proxy/internal/v2/store"
)

// stats count the requests for keys that this server has answered.
type stats struct {
	done, failed [len(counted)]atomic.Int64
}

// counted maps each action to its counter names in /v2/stats/store.
var counted = [...]struct{ action, done, failed string }{
	{store.Get, "getsSuccess", "getsFail"},
	{store.Set, "setsSuccess", "setsFail"},
	{store.Delete, "deleteSuccess", "deleteFail"},
	{store.Update, "updateSuccess", "updateFail"},
	{store.Create, "createSuccess", "createFail"},
	{store.CompareAndSwap, "compareAndSwapSuccess", "compareAndSwapFail"},
	{store.CompareAndDelete, "compareAndDeleteSuccess", "compareAndDeleteFail"},
}

func (s *stats) count(action string, done bool) {
	for i, c := range counted {
		if c.action == action && done {
			s.done[i].Add(1)
		} else if c.action == action {
			s.failed[i].Add(1)
		}
	}
}

func (s *Server) statsStore(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, "GET") {
		return
	}
	all := map[string]int64{"expireCount": 0, "watchers": int64(len(s.waits))}
	for i, c := range counted {
		all[c.done], all[c.failed] = s.stats.done[i].Load(), s.stats.failed[i].Load()
	}
	reply(w, http.StatusOK, all)
}

type leaderInfo struct {
	Leader    string    `json:"leader"`
	Uptime    string    `json:"uptime"`
	StartTime time.Time `json:"startTime"`
}

// statsSelf describes the member that responds. The start time and uptime are this server's.
func (s *Server) statsSelf(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, "GET") {
		return
	}
	s.withStatus(w, r, func(at *pb.StatusResponse, members []*pb.Member) {
		id := at.Header.MemberId
		state, name := "StateFollower", ""
		if id == at.Leader {
			state = "StateLeader"
		}
		for _, m := range members {
			if m.ID == id {
				name = m.Name
			}
		}
		reply(w, http.StatusOK, struct {
			Name       string     `json:"name"`
			ID         string     `json:"id"`
			State      string     `json:"state"`
			StartTime  time.Time  `json:"startTime"`
			LeaderInfo leaderInfo `json:"leaderInfo"`
			Received   int64      `json:"recvAppendRequestCnt"`
			Sent       int64      `json:"sendAppendRequestCnt"`
		}{name, hex(id), state, s.started, leaderInfo{hex(at.Leader), time.Since(s.started).String(), s.started}, 0, 0})
	})
}

// follower has the fields that clients expect. They are always 0, because v3 reports them through Prometheus.
type follower struct {
	Latency struct {
		Current   float64 `json:"current"`
		Average   float64 `json:"average"`
		Deviation float64 `json:"standardDeviation"`
		Minimum   float64 `json:"minimum"`
		Maximum   float64 `json:"maximum"`
	} `json:"latency"`
	Counts struct {
		Fail    int64 `json:"fail"`
		Success int64 `json:"success"`
	} `json:"counts"`
}

func (s *Server) statsLeader(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, "GET") {
		return
	}
	s.withStatus(w, r, func(at *pb.StatusResponse, members []*pb.Member) {
		followers := map[string]follower{}
		for _, m := range members {
			if m.ID != at.Leader {
				followers[hex(m.ID)] = follower{}
			}
		}
		reply(w, http.StatusOK, map[string]any{"leader": hex(at.Leader), "followers": followers})
	})
}

// withStatus fetches a member's status and the member list, and passes them to then.
func (s *Server) withStatus(w http.ResponseWriter, r *http.Request, then func(*pb.StatusResponse, []*pb.Member)) {
	s.withClient(w, r, func(ctx context.Context, c *client.Client) error {
		at, err := memberStatus(ctx, c)
		if err != nil {
			return err
		}
		list, err := c.MemberList(ctx)
		if err != nil {
			return err
		}
		then(at, list.Members)
		return nil
	})
}

// memberStatus returns the status of the first member that responds.
func memberStatus(ctx context.Context, c *client.Client) (resp *pb.StatusResponse, err error) {
	for _, endpoint := range c.Endpoints() {
		if resp, err = c.Status(ctx, endpoint); err == nil {
			return resp, nil
		}
	}
	return nil, err
}

func hex(id uint64) string { return fmt.Sprintf("%x", id) }

// version reports the cluster's version. It is public, so the server uses its own credentials for anonymous requests.
func (s *Server) version(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, "GET", "HEAD") {
		return
	}
	if r.Header.Get("Authorization") == "" && s.User != "" {
		r = r.Clone(r.Context())
		r.SetBasicAuth(s.User, s.Password)
	}
	s.withClient(w, r, func(ctx context.Context, c *client.Client) error {
		at, err := memberStatus(ctx, c)
		if err != nil {
			return err
		}
		reply(w, http.StatusOK, version.Versions{Server: at.Version, Cluster: version.Cluster(at.Version) + ".0", Storage: at.StorageVersion})
		return nil
	})
}

// health reports whether the cluster responds to a read. An authorization error counts as a response.
func (s *Server) health(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, "GET", "HEAD") {
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.RequestTimeout)
	defer cancel()
	a, err := s.users.acquire(ctx, credentials{})
	if err == nil {
		_, err = a.store.Where(ctx)
		s.users.release(a)
	}
	if err != nil && asError(store.Refusal(err)).Code != store.Unauthorized {
		reply(w, http.StatusServiceUnavailable, map[string]string{"health": "false", "reason": err.Error()})
		return
	}
	reply(w, http.StatusOK, map[string]string{"health": "true"})
}
