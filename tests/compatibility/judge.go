package compatibility

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Verdict is what incompatible changes mean.
type Verdict struct {
	Broken []string // nobody accepted them
	Inner  []string // they touch nothing that is promised
	Stale  []string // exceptions that match no change
}

// Release is what one release has promised.
type Release struct {
	Version string  // 0.3.0
	Listing Listing // its own api.txt, so that a later mark excuses nothing
}

// Exceptions is the content of accepted.txt: by the version of a release, how the accepted lines of apidiff begin.
type Exceptions map[string][]string

// ParseExceptions reads the text of accepted.txt. Each line is `VERSIONS CHANGE # reason`, where VERSIONS are some of versions with
// commas between them, and CHANGE is how apidiff's line begins, without "- ./".
func ParseExceptions(text string, versions []string) (Exceptions, error) {
	all := make(Exceptions)
	for i, line := range strings.Split(text, "\n") {
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		exception, reason, _ := strings.Cut(line, " # ")
		against, change, _ := strings.Cut(strings.TrimSpace(exception), " ")
		for version := range strings.SplitSeq(against, ",") {
			// Without its colon, a change would match every name that begins like it.
			if !slices.Contains(versions, version) || !strings.Contains(change, ": ") || strings.TrimSpace(reason) == "" {
				return nil, fmt.Errorf("accepted.txt, line %d: want `VERSIONS NAME: CHANGE # reason` with versions among %s, have %q",
					i+1, strings.Join(versions, ","), line)
			}
			all[version] = append(all[version], change)
		}
	}
	return all, nil
}

// Judge sorts the lines that apidiff printed for one release. Only the exceptions for that release count.
func Judge(changes string, r Release, accepted Exceptions, p Public) Verdict {
	var v Verdict
	exceptions := accepted[r.Version]
	used := make(map[string]bool)
	for _, line := range strings.Split(changes, "\n") {
		change, ok := strings.CutPrefix(line, "- ")
		if !ok {
			continue
		}
		change = strings.Replace(strings.TrimPrefix(change, "./"), "package "+module, "", 1)
		i := slices.IndexFunc(exceptions, func(e string) bool { return strings.HasPrefix(change, e) })
		subject, _, _ := strings.Cut(change, ":")
		subject = nameIn(subject)
		switch {
		case moved(change):
		case i >= 0:
			used[exceptions[i]] = true
		case r.Listing.Unstable(subject):
			v.Inner = append(v.Inner, change)
		case p.Covers(subject), slices.Contains(p.Packages(), subject): // the latter where a whole package is gone
			v.Broken = append(v.Broken, change)
		default:
			v.Inner = append(v.Inner, change)
		}
	}
	for _, e := range exceptions {
		if !used[e] {
			v.Stale = append(v.Stale, e)
		}
	}
	return v
}

var (
	typeParameters = regexp.MustCompile(`\[[^]]*\]`)
	promotedMethod = regexp.MustCompile(`^(.*?)\.[^/]*\.(\w+), method set of \*?(?:.*\.)?(\w+)$`)
)

// nameIn returns the name in api.txt of what apidiff calls cluster.(*Member).Close, topology.Stream[K, V].To or
// cluster.inner.Close, method set of *Member.
func nameIn(subject string) string {
	subject = typeParameters.ReplaceAllString(strings.NewReplacer("(*", "", ")", "").Replace(subject), "")
	return promotedMethod.ReplaceAllString(subject, "$1.$3.$2")
}

// moved reports whether a change leaves every name as it was: a type lies in another package now, and its old name is an
// alias. apidiff takes that for another type. Its fields and methods are used by the program in released.
func moved(change string) bool {
	_, change, _ = strings.Cut(change, ": changed from ")
	from, to, ok := strings.Cut(change, " to ")
	return ok && (from == to || strings.HasPrefix(to, module) && strings.HasSuffix(to, "."+from))
}
