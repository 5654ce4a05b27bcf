package printer

import (
	"fmt"

	"quoin.dev/ctl/internal/keys"
	"quoin.dev/pkg/plain"
)

func (u unsupported) TreeNode(keys.TreeNode) error { return u.refuse() }

// TreeNode writes a node, preceded by the branch lines of the tree.
func (s *simple) TreeNode(n keys.TreeNode) error {
	for i, last := range n.Last {
		switch own := i == len(n.Last)-1; {
		case own && last:
			s.out.WriteString("└── ")
		case own:
			s.out.WriteString("├── ")
		case last:
			s.out.WriteString("    ")
		default:
			s.out.WriteString("│   ")
		}
	}
	switch {
	case n.Name != "":
		s.text([]byte(n.Name))
	case n.Folder:
		s.out.WriteString(".") // the root of all keys
	default:
		s.out.WriteString(`""`) // the key equals its folder's path
	}
	if n.Folder {
		plain.Fprintf(s.out, " (%s)", countKeys(n.Keys))
	}
	s.out.WriteByte('\n')
	return s.out.Flush()
}

func countKeys(n int64) string {
	if n == 1 {
		return "1 key"
	}
	return fmt.Sprintf("%d keys", n)
}

// TreeNode writes one document per node, so that consumers can stream a large tree.
func (j *jsonFormat) TreeNode(n keys.TreeNode) error {
	return j.document(struct {
		Key    []byte `json:"key"`
		Folder bool   `json:"folder"`
		Count  int64  `json:"count"`
		Depth  int    `json:"depth"`
	}{[]byte(n.Path), n.Folder, n.Keys, n.Depth})
}
