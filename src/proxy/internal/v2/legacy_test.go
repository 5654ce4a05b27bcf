package v2_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	//lint:ignore SA1019 it is what is tested
	"quoin.dev/client/legacy"
	v2 "quoin.dev/proxy/internal/v2"
)

// Programs with etcd's old client use this one.
func TestLegacyClient(t *testing.T) {
	address := serve(t, v2.Config{Cluster: startCluster(t)})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := legacy.New(legacy.Config{Endpoints: []string{address}, SelectionMode: legacy.EndpointSelectionPrioritizeLeader})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Sync(ctx); err != nil || !slices.Equal(c.Endpoints(), []string{address}) {
		t.Errorf("sync: %v, %v", c.Endpoints(), err)
	}
	if v, err := c.GetVersion(ctx); err != nil || v.Server == "" || v.Cluster == "" {
		t.Errorf("version: %v, %v", v, err)
	}
	keys := legacy.NewKeysAPI(c)
	created, err := keys.Create(ctx, "/a/b", "1")
	if err != nil || created.Action != "create" || created.Index != created.Node.ModifiedIndex || created.ClusterID == "" {
		t.Fatalf("create: %+v, %v", created, err)
	}
	var refused legacy.Error
	if _, err := keys.Create(ctx, "/a/b", "1"); !errors.As(err, &refused) || refused.Code != legacy.ErrorCodeNodeExist {
		t.Errorf("create again: %v", err)
	}
	if _, err := keys.Update(ctx, "/missing", "1"); !legacy.IsKeyNotFound(err) {
		t.Errorf("update: %v", err)
	}
	if _, err := keys.Set(ctx, "/a/b", "2", &legacy.SetOptions{PrevValue: "1", TTL: time.Minute}); err != nil {
		t.Errorf("compare and swap: %v", err)
	}
	if r, err := keys.Set(ctx, "/a/b", "", &legacy.SetOptions{Refresh: true, TTL: time.Hour, PrevExist: legacy.PrevExist}); err != nil || r.Node.TTLDuration() != time.Hour {
		t.Errorf("refresh: %+v, %v", r, err)
	}
	if _, err := keys.Set(ctx, "/dir", "", &legacy.SetOptions{Dir: true}); err != nil {
		t.Errorf("directory: %v", err)
	}
	if r, err := keys.CreateInOrder(ctx, "/dir", "job", nil); err != nil || r.Node.Value != "job" {
		t.Errorf("in order: %+v, %v", r, err)
	}
	if r, err := keys.Get(ctx, "/", &legacy.GetOptions{Recursive: true, Sort: true, Quorum: true}); err != nil || len(r.Node.Nodes) != 2 || r.Node.Nodes[0].Nodes[0].Value != "2" {
		t.Errorf("get: %+v, %v", r, err)
	}
	if _, err := keys.Delete(ctx, "/a", &legacy.DeleteOptions{Recursive: true}); err != nil {
		t.Errorf("delete: %v", err)
	}
	w := keys.Watcher("/a", &legacy.WatcherOptions{AfterIndex: created.Index - 1, Recursive: true})
	for _, want := range []string{"create", "compareAndSwap", "delete"} {
		if r, err := w.Next(ctx); err != nil || r.Action != want {
			t.Fatalf("watch: %+v, %v, want %s", r, err, want)
		}
	}
	members := legacy.NewMembersAPI(c)
	list, err := members.List(ctx)
	if err != nil || len(list) != 1 {
		t.Fatalf("members: %v, %v", list, err)
	}
	if leader, err := members.Leader(ctx); err != nil || leader.ID != list[0].ID {
		t.Errorf("leader: %v, %v", leader, err)
	}
	if err := members.Remove(ctx, "17"); err == nil {
		t.Error("removed a member that is not there")
	}
}

func TestLegacyClientAuth(t *testing.T) {
	address := serve(t, v2.Config{Cluster: startCluster(t)})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	as := func(name, password string) legacy.Client {
		c, err := legacy.New(legacy.Config{Endpoints: []string{address}, Username: name, Password: password})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	root, alice := as("root", "1"), as("alice", "2")
	users, roles := legacy.NewAuthUserAPI(root), legacy.NewAuthRoleAPI(root)
	if _, err := users.GetUser(ctx, "alice"); !legacy.IsUserNotFound(err) {
		t.Errorf("a missing user: %v", err)
	}
	if _, err := roles.GetRole(ctx, "jobs"); !legacy.IsRoleNotFound(err) {
		t.Errorf("a missing role: %v", err)
	}
	for _, err := range []error{
		users.AddUser(ctx, "root", "1"), users.AddUser(ctx, "alice", "2"), roles.AddRole(ctx, "jobs"),
		second(roles.GrantRoleKV(ctx, "jobs", []string{"/jobs/*", "/one/file"}, legacy.ReadWritePermission)),
		second(users.GrantUser(ctx, "alice", []string{"jobs"})), legacy.NewAuthAPI(root).Enable(ctx),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if u, err := users.GetUser(ctx, "alice"); err != nil || !slices.Equal(u.Roles, []string{"jobs"}) {
		t.Errorf("user: %+v, %v", u, err)
	}
	keys := legacy.NewKeysAPI(alice)
	if _, err := keys.Set(ctx, "/jobs/of/alice", "x", nil); err != nil {
		t.Errorf("what she may write: %v", err)
	}
	if _, err := keys.Delete(ctx, "/jobs/of", &legacy.DeleteOptions{Recursive: true}); err != nil {
		t.Errorf("what she may delete: %v", err)
	}
	if r, err := keys.Watcher("/jobs/of", &legacy.WatcherOptions{AfterIndex: 1, Recursive: true}).Next(ctx); err != nil || r.Action != "set" {
		t.Errorf("what she may watch: %+v, %v", r, err)
	}
	if _, err := legacy.NewKeysAPI(root).Set(ctx, "/one", "", &legacy.SetOptions{Dir: true}); err != nil {
		t.Fatal(err)
	}
	if _, err := keys.Set(ctx, "/one/file", "x", nil); err != nil {
		t.Fatalf("the one file that she may write: %v", err)
	}
	if r, err := keys.Get(ctx, "/one/file", nil); err != nil || r.Node.Value != "x" {
		t.Errorf("the one file that she may read: %+v, %v", r, err)
	}
	if r, err := keys.Watcher("/one/file", &legacy.WatcherOptions{AfterIndex: 1}).Next(ctx); err != nil || r.Action != "set" {
		t.Errorf("the one file that she may watch: %+v, %v", r, err)
	}
	if _, err := keys.Delete(ctx, "/one/file", nil); err != nil {
		t.Errorf("the one file that she may delete: %v", err)
	}
	var refused legacy.Error
	if _, err := keys.Set(ctx, "/other", "x", nil); !errors.As(err, &refused) || refused.Code != legacy.ErrorCodeUnauthorized {
		t.Errorf("what she may not write: %v", err)
	}
	if _, err := keys.Watcher("/other", &legacy.WatcherOptions{Recursive: true}).Next(ctx); !errors.As(err, &refused) || refused.Code != legacy.ErrorCodeUnauthorized {
		t.Errorf("what she may not watch: %v", err)
	}
	for _, err := range []error{
		second(roles.RevokeRoleKV(ctx, "jobs", []string{"/jobs/*"}, legacy.ReadWritePermission)), second(users.RevokeUser(ctx, "alice", []string{"jobs"})),
		second(users.ChangePassword(ctx, "alice", "3")), users.RemoveUser(ctx, "alice"), roles.RemoveRole(ctx, "jobs"),
	} {
		if err != nil {
			t.Error(err)
		}
	}
	if names, err := users.ListUsers(ctx); err != nil || !slices.Equal(names, []string{"root"}) {
		t.Errorf("users: %v, %v", names, err)
	}
	if names, err := roles.ListRoles(ctx); err != nil || !slices.Equal(names, []string{"root"}) {
		t.Errorf("roles: %v, %v", names, err)
	}
	if err := legacy.NewAuthAPI(root).Disable(ctx); err != nil {
		t.Error(err)
	}
}
