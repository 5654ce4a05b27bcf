package keys

import (
	"context"
	"errors"
	"io"
	"sort"
	"strings"

	"quoin.dev/client"
	"quoin.dev/client/pages"
)

// This file presents keys as a tree of folders with a key count for each. It holds only one page in memory.

// TreeNode is a folder or a single key.
type TreeNode struct {
	// Path is the key, or the folder's key prefix including the trailing separator.
	Path string
	// Name is Path relative to the parent folder.
	Name   string
	Folder bool
	// Keys is the number of keys in a folder, including its subfolders.
	Keys int64
	// Depth is the number of ancestors. It is 0 for the root.
	Depth int
	// Last records, for each ancestor except the root and then for the node itself, whether it is the last child of its parent.
	Last []bool
}

// WalkTree is one traversal of a tree.
type WalkTree struct {
	// Reader supplies the keys, which must all start with Prefix. Values are not needed.
	Reader *pages.Reader
	Prefix string
	// Separator ends the name of a folder; it is not empty.
	Separator string
	// Depth is how many levels below the root are shown, 0 = all.
	Depth int
	// Count returns the number of keys with a prefix at the Reader's revision. It is called for folders that may extend beyond
	// the current page.
	Count func(ctx context.Context, prefix string) (int64, error)
	// Show is called for each node. A folder comes before its contents.
	Show func(TreeNode) error

	open []folder // the stack of folders from the root to the most recent key
	page page
}

// folder is a folder that the walk has entered.
type folder struct {
	path string
	left int64 // keys that were not shown yet
	last []bool
}

// page holds the unprocessed keys of the current page.
type page struct {
	keys []string // in order
	more bool     // there is another page
}

// Run shows the tree. The root is the folder that the prefix names.
func (w *WalkTree) Run(ctx context.Context) error {
	for {
		resp, err := w.Reader.Next(ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		w.page = page{make([]string, len(resp.Kvs)), resp.More}
		for i, kv := range resp.Kvs {
			w.page.keys[i] = string(kv.Key)
		}
		if w.open == nil {
			if err := w.root(resp.Count); err != nil {
				return err
			}
		}
		for len(w.page.keys) > 0 {
			if err := w.step(ctx); err != nil {
				return err
			}
		}
	}
}

func (w *WalkTree) root(keys int64) error {
	path := ""
	if i := strings.LastIndex(w.Prefix, w.Separator); i >= 0 {
		path = w.Prefix[:i+len(w.Separator)]
	}
	w.open = []folder{{path: path, left: keys}}
	return w.Show(TreeNode{Path: path, Name: path, Folder: true, Keys: keys})
}

// step shows the next key of the page, or the next folder on the path to that key.
func (w *WalkTree) step(ctx context.Context) error {
	key := w.page.keys[0]
	for !strings.HasPrefix(key, w.current().path) {
		w.open = w.open[:len(w.open)-1]
	}
	name, _, isFolder := strings.Cut(key[len(w.current().path):], w.Separator)
	if !isFolder {
		w.page.keys = w.page.keys[1:]
		_, err := w.show(TreeNode{Path: key, Name: name, Keys: 1})
		return err
	}
	n := TreeNode{Name: name + w.Separator, Folder: true}
	n.Path = w.current().path + n.Name
	inPage := sort.Search(len(w.page.keys), func(i int) bool { return !strings.HasPrefix(w.page.keys[i], n.Path) })
	n.Keys = int64(inPage)
	longer := inPage == len(w.page.keys) && w.page.more
	if longer {
		var err error
		if n.Keys, err = w.Count(ctx, n.Path); err != nil {
			return err
		}
	}
	last, err := w.show(n)
	if err != nil {
		return err
	}
	if w.Depth > 0 && len(w.open) >= w.Depth {
		w.page.keys = w.page.keys[inPage:]
		if longer {
			w.Reader.Skip(client.GetPrefixRangeEnd(n.Path))
		}
		return nil
	}
	w.open = append(w.open, folder{n.Path, n.Keys, last})
	return nil
}

func (w *WalkTree) current() *folder { return &w.open[len(w.open)-1] }

// show emits n as a child of the current folder. It uses the key counts to determine whether n is the last child.
func (w *WalkTree) show(n TreeNode) (last []bool, err error) {
	parent := w.current()
	parent.left -= n.Keys
	n.Depth = len(w.open)
	n.Last = append(parent.last[:len(parent.last):len(parent.last)], parent.left == 0)
	return n.Last, w.Show(n)
}
