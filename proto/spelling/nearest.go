package spelling

import "math"

// longest is how many bytes of a written word are compared, so that a long one costs no more than a name.
const longest = 256

// Nearest returns the known word with the least distance to word, however far that is; the first of equals.
func Nearest(word string, known []string) string {
	return within(math.MaxInt-1, word[:min(len(word), longest)], known)
}

// Close is Nearest if at most a third of the letters differ, and else "".
func Close(word string, known []string) string {
	if len(word) > longest {
		return ""
	}
	return within(max(1, len(word)/3), word, known)
}

func within(most int, word string, known []string) string {
	best, least := "", most+1
	for _, k := range known {
		if max(len(k)-len(word), len(word)-len(k)) >= least {
			continue
		}
		if d := distance(word, k); d < least {
			best, least = k, d
		}
	}
	return best
}

// distance counts insertions, deletions, changes and swaps of neighbours (optimal string alignment).
func distance(a, b string) int {
	before, last, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last, row = last, row, before
	}
	return last[len(b)]
}
