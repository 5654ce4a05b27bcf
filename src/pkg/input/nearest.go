package input

// Nearest returns the first of the names that is closest to a misspelled one, if at most maxEdits bytes must be
// inserted, deleted or replaced.
func Nearest(misspelled string, names []string, maxEdits int) (nearest string, found bool) {
	for _, name := range names {
		if max(len(name)-len(misspelled), len(misspelled)-len(name)) > maxEdits {
			continue
		}
		if edits := editDistance(misspelled, name); edits <= maxEdits {
			nearest, found, maxEdits = name, true, edits-1
		}
	}
	return nearest, found
}

// editDistance returns the Levenshtein distance.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
