package mirrorstatus

import (
	"cmp"
	"fmt"

	"github.com/millstream-io/millstream/cluster/mirror"
)

// Advisories returns one line for the cluster's health for each kind of a mirror's problems. With discreet they have no names of topics
// and no errors, which only the mirror's owner may see.
func Advisories(s mirror.Status, discreet bool) (all []mirror.Problem) {
	counts := map[mirror.ProblemKind]int64{}
	for _, p := range s.Problems {
		counts[p.Kind]++
	}
	details := "millstream mirror status " + s.Name
	for _, p := range s.Problems {
		n := counts[p.Kind]
		if n == 0 {
			continue
		}
		counts[p.Kind] = 0
		switch summary := summaryOf(s, p.Kind, n); {
		case summary == "":
		case discreet:
			p.What, p.Remedy = summary, details
		case n > 1:
			p.What, p.Remedy = fmt.Sprintf("%s; the first: %.400s", summary, p.What), details
		}
		all = append(all, mirror.Problem{Kind: p.Kind, What: fmt.Sprintf("mirror %s: %.600s", s.Name, p.What), Remedy: cmp.Or(p.Remedy, details)})
	}
	return all
}

// summaryOf stands for n problems of a kind. It returns "" for those whose own text is for everybody.
func summaryOf(s mirror.Status, kind mirror.ProblemKind, n int64) string {
	switch kind {
	case mirror.ProblemRemoved, mirror.ProblemPaused:
		return ""
	case mirror.ProblemSource:
		return "it cannot connect to its source"
	case mirror.ProblemTask:
		return "a task has failed, waits or retries"
	case mirror.ProblemStopped:
		return "it has stopped copying " + count(int64(s.States[mirror.StateStopped]), "topic")
	case mirror.ProblemMissed:
		return "its source has deleted records before they were copied"
	case mirror.ProblemBeyondCut:
		return "its source has records beyond the cut of a promotion"
	case mirror.ProblemWaiting:
		if len(s.States) == 0 {
			return ""
		}
		return "it waits for its source or for this cluster with " + count(int64(s.States[mirror.StateWaiting]), "topic")
	}
	return "it has " + count(n, "warning")
}
