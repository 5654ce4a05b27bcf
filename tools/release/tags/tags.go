// Package tags releases all modules together: one signed tag for each, at one commit.
package tags

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"

	"quoin.dev/quoin/tools/internal/workspace"
	"quoin.dev/quoin/tools/release/source"
)

// Options configure Push.
type Options struct {
	Remote string
	// Key is the argument of `git tag --local-user`. If it is empty, git's configuration selects the key.
	Key string
	// Push creates and pushes the tags. If it is false, their names are only printed.
	Push bool
	Out  io.Writer
}

// Push tags HEAD for every module of the workspace with the version that they require of each other.
func Push(ctx context.Context, w *workspace.Workspace, o Options) error {
	version, err := w.Version()
	if err != nil {
		return err
	}
	if err := w.Check(); err != nil {
		return err
	}
	commit, err := source.Read(w.Root)
	if err != nil {
		return err
	}
	if commit.Dirty {
		return source.ErrDirty
	}
	var names []string
	for _, m := range w.Released() {
		names = append(names, m.TagPrefix()+version)
	}
	g := git{ctx, w.Root}
	if err := g.checkUnused(o.Remote, names); err != nil {
		return err
	}
	for i, m := range w.Released() {
		fmt.Fprintf(o.Out, "%-28s %s at %s\n", names[i], m.Path, commit.Hash)
	}
	if !o.Push {
		fmt.Fprintf(o.Out, "dry run: %d tags would be signed and pushed to %s; add --dry-run=false\n", len(names), o.Remote)
		return nil
	}
	if err := g.tagAll(w.Released(), names, version, commit.Hash, o.Key); err != nil {
		return err
	}
	if err := g.push(o.Remote, names, version); err != nil {
		return err
	}
	fmt.Fprintf(o.Out, "%d tags pushed to %s\n", len(names), o.Remote)
	return nil
}

// push pushes the nested modules' tags atomically, and then the root tag alone. The root tag starts the release workflow,
// and GitHub creates no event for a push of more than three tags.
func (g git) push(remote string, names []string, root string) error {
	args := []string{"push", "--atomic", "--no-follow-tags", remote}
	for _, name := range names {
		if name != root {
			args = append(args, "refs/tags/"+name)
		}
	}
	if _, err := g.run(args...); err != nil {
		return errors.Join(err, g.remove(names))
	}
	if _, err := g.run("push", "--no-follow-tags", remote, "refs/tags/"+root); err != nil {
		return fmt.Errorf("%w\nthe other tags were pushed; finish the release with `git push %s refs/tags/%s`", err, remote, root)
	}
	return nil
}

type git struct {
	ctx context.Context
	dir string
}

func (g git) run(args ...string) (string, error) {
	cmd := exec.CommandContext(g.ctx, "git", args...)
	cmd.Dir = g.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, bytes.TrimSpace(out))
	}
	return string(out), nil
}

// checkUnused fails if a tag exists locally or on the remote. Go module proxies may have cached such a tag, so it must never move.
func (g git) checkUnused(remote string, names []string) error {
	local, err := g.run("tag", "--list")
	if err != nil {
		return err
	}
	remoteTags, err := g.run("ls-remote", "--tags", "--refs", remote)
	if err != nil {
		return err
	}
	taken := map[string]string{}
	for _, field := range strings.Fields(remoteTags) {
		if name, ok := strings.CutPrefix(field, "refs/tags/"); ok {
			taken[name] = "at " + remote
		}
	}
	for _, name := range strings.Fields(local) {
		taken[name] = "here"
	}
	for _, name := range names {
		if where, ok := taken[name]; ok {
			return fmt.Errorf("the tag %s exists already %s, and a released version never moves: choose the next one with `modules update-versions`", name, where)
		}
	}
	return nil
}

// tagAll creates all tags, or none.
func (g git) tagAll(modules []*workspace.Module, names []string, version, commit, key string) error {
	for i, name := range names {
		args := []string{"tag", "--sign", "--message", modules[i].Path + " " + version}
		if key != "" {
			args = append(args, "--local-user", key)
		}
		out, err := g.run(append(args, name, commit)...)
		if err != nil {
			return errors.Join(fmt.Errorf("the tag %s could not be signed: %w", name, err), g.remove(names[:i]))
		}
		// If git 2.39 cannot read the SSH key, it creates an unsigned tag and still succeeds.
		tag, err := g.run("cat-file", "tag", name)
		if err == nil && !strings.Contains(tag, "\n-----BEGIN ") {
			err = fmt.Errorf("the tag %s could not be signed: %s", name, strings.TrimSpace(out))
		}
		if err != nil {
			return errors.Join(err, g.remove(names[:i+1]))
		}
	}
	return nil
}

func (g git) remove(names []string) error {
	if len(names) == 0 {
		return nil
	}
	_, err := g.run(append([]string{"tag", "--delete"}, names...)...)
	return err
}
