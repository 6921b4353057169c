package worker

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/topology/connect"
)

// passwordsIn finds, as its first group that matches, the password of a URL, of an address as MySQL's driver writes it, and of a
// parameter.
var passwordsIn = regexp.MustCompile(`://[^:/\s]*:([^/\s]+)@|^[^:/\s]*:(\S+)@tcp\(|` +
	`(?i:(?:^|[?&; ])[a-z_.-]*(?:password|pwd|secret|token|api[_-]?key|signature)=('[^']*'|[^&; ]+))`)

// passwords finds where a value has passwords that are more than a reference.
func passwords(v string) (found [][2]int) {
	// A reference has a colon, and may have slashes.
	masked := reference.ReplaceAllStringFunc(v, func(ref string) string { return strings.Repeat("x", len(ref)) })
	for _, at := range passwordsIn.FindAllStringSubmatchIndex(masked, -1) {
		for i := 2; i < len(at); i += 2 {
			if at[i] >= 0 && !onlyReferences(v[at[i]:at[i+1]]) {
				found = append(found, [2]int{at[i], at[i+1]})
			}
		}
	}
	return found
}

func onlyReferences(v string) bool { return reference.ReplaceAllString(v, "") == "" }

// show is a value as others may see it.
func show(v string, secret bool) string {
	if secret && !onlyReferences(v) {
		return report.Hidden
	}
	for _, at := range slices.Backward(passwords(v)) {
		v = v[:at[0]] + report.Hidden + v[at[1]:]
	}
	return v
}

// secretKeys lists the settings that are not shown. Of one that nobody describes, the name has to tell.
func (s *setup) secretKeys(given connect.Config) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(given)), func(key string) bool {
		if k := findKey(s.keys, key); k != nil {
			return k.Type != connect.Secret
		}
		return unused(&s.plugin, key) && !soundsSecret.MatchString(key)
	})
}

var soundsSecret = regexp.MustCompile(`password|secret|token|jaas|credential|user\.info|\.key$`)

// unhide puts back what given has as report.Hidden. was is nil where there is nothing that the asker may take over.
func unhide(given connect.Config, was *defined) (connect.Config, []connect.Problem) {
	whole := connect.Config{}
	maps.Copy(whole, given)
	var problems []connect.Problem
	for _, key := range slices.Sorted(maps.Keys(given)) {
		v := given[key]
		if v != report.Hidden && !slices.ContainsFunc(passwords(v), func(at [2]int) bool { return v[at[0]:at[1]] == report.Hidden }) {
			continue
		}
		var ok bool
		if was != nil {
			whole[key], ok = restore(v, was.Config[key], slices.Contains(was.Secret, key))
		}
		if !ok {
			problems = append(problems, connect.Problem{Key: key,
				Message: "has " + report.Hidden + ", which keeps a secret only where you have given one before: give it again"})
		}
	}
	return whole, problems
}

func restore(v, was string, secret bool) (string, bool) {
	if v == was || v == show(was, secret) {
		return was, true
	}
	had, parts := passwords(was), strings.Split(v, report.Hidden)
	if secret || v == report.Hidden || len(had) != len(parts)-1 {
		return v, false
	}
	for i, at := range had {
		parts[i] += was[at[0]:at[1]]
	}
	return strings.Join(parts, ""), true
}

// leastSecretBytes keeps a "1" from being taken out of every message.
const leastSecretBytes = 4

// scrubber takes secrets out of text. The zero value knows none. Once it is sealed it is safe for concurrent use.
type scrubber struct {
	secrets  []string
	replacer *strings.Replacer
}

func (s *scrubber) addSetting(v string, secret bool) {
	if secret {
		s.add(v)
		if _, token, ok := strings.Cut(v, " "); ok && hasAnyPrefix(v, "Bearer ", "Basic ", "Token ", "ApiKey ") {
			s.add(token)
		}
	}
	for _, at := range passwords(v) {
		password := strings.Trim(v[at[0]:at[1]], "'")
		s.add(password)
		if plain, err := url.PathUnescape(password); err == nil {
			s.add(plain)
		}
	}
}

// add takes a secret in the forms in which libraries quote it.
func (s *scrubber) add(v string) {
	if v = strings.TrimSpace(v); len(v) < leastSecretBytes {
		return
	}
	inGo := strconv.Quote(v)
	inJSON, _ := json.Marshal(v) // a string always has a form
	s.secrets = append(s.secrets, v, inGo[1:len(inGo)-1], string(inJSON[1:len(inJSON)-1]), url.QueryEscape(v), url.PathEscape(v),
		url.UserPassword("", v).String()[1:])
}

func (s *scrubber) seal() {
	// The longest comes first, so that nothing is left of one that begins with another.
	slices.SortFunc(s.secrets, func(a, b string) int { return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(a, b)) })
	var pairs []string
	for _, v := range slices.Compact(s.secrets) {
		pairs = append(pairs, v, report.Hidden)
	}
	if len(pairs) > 0 {
		s.replacer = strings.NewReplacer(pairs...)
	}
}

func (s *scrubber) text(v string) string {
	if s.replacer == nil {
		return v
	}
	return s.replacer.Replace(v)
}

// maxErrorRunes bounds what is kept of an error: the other side may have answered with a page.
const maxErrorRunes = 4000

// told is an error as it may be shown and kept.
func (s *scrubber) told(err error) string {
	return fmt.Sprintf("%.*s", maxErrorRunes, s.text(err.Error()))
}

// clip returns a short copy: the text may be part of a large request, which must not stay in memory for it.
func clip(text string) string { return fmt.Sprintf("%.300s", text) }

// printable keeps the text of a user from steering a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}
