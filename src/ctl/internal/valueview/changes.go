package valueview

import (
	"unicode/utf8"

	"github.com/sergi/go-diff/diffmatchpatch"
)

// windowLines limits the lines of each side that the diff library gets at once. It takes quadratic time, and its timeout does
// not cover all of that. A diff that spans several windows is correct but may not be the shortest.
const windowLines = 4000

// change replaces before[i:iEnd] with after[j:jEnd].
type change struct{ i, iEnd, j, jEnd int }

// findChanges returns the changes from before to after in order. It stops early only when more than maxDiffLines lines changed.
func findChanges(before, after []string) []change {
	for len(before) > 0 && len(after) > 0 && before[len(before)-1] == after[len(after)-1] {
		before, after = before[:len(before)-1], after[:len(after)-1]
	}
	var changes []change
	for i, j, changed := 0, 0, 0; changed <= maxDiffLines && (i < len(before) || j < len(after)); {
		if i < len(before) && j < len(after) && before[i] == after[j] {
			i, j = i+1, j+1
			continue
		}
		middle := i + j + windowLines
		for _, edit := range diffWindow(before[i:], after[j:]) {
			n := utf8.RuneCountInString(edit.Text)
			if edit.Type == diffmatchpatch.DiffEqual {
				if i, j = i+n, j+n; i+j > middle {
					break // Later edits may exist only because the window ends.
				}
				continue
			}
			if len(changes) == 0 || changes[len(changes)-1].iEnd != i {
				changes = append(changes, change{i: i, j: j})
			}
			if edit.Type == diffmatchpatch.DiffDelete {
				i += n
			} else {
				j += n
			}
			last := &changes[len(changes)-1]
			last.iEnd, last.jEnd = i, j
			changed += n
		}
	}
	return changes
}

// diffWindow compares the first windowLines lines of each side. Each rune in the result stands for one line.
func diffWindow(before, after []string) []diffmatchpatch.Diff {
	ids := map[string]rune{} // 2*windowLines < 0xD800, so all are valid runes.
	encode := func(lines []string) []rune {
		runes := make([]rune, min(len(lines), windowLines))
		for i := range runes {
			if ids[lines[i]] == 0 {
				ids[lines[i]] = rune(len(ids) + 1)
			}
			runes[i] = ids[lines[i]]
		}
		return runes
	}
	differ := diffmatchpatch.New()
	differ.DiffTimeout = 0 // The result must not depend on the machine's load.
	return differ.DiffMainRunes(encode(before), encode(after), false)
}
