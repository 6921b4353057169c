package worker

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/topology/connect"
)

// passwordsIn matches a password in a URL, in a MySQL DSN or in a parameter. The first group that matches is the password.
var passwordsIn = regexp.MustCompile(`://[^:/\s]*:([^/\s]+)@|^[^:/\s]*:(\S+)@tcp\(|` +
	`(?i:(?:^|[?&; ])[a-z_.-]*(?:password|pwd|secret|token|api[_-]?key|signature)=('[^']*'|[^&; ]+))`)

// passwords locates the passwords in a value, except those that are only a reference.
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

// show returns a value with its secrets hidden.
func show(v string, secret bool) string {
	if secret && !onlyReferences(v) {
		return report.Hidden
	}
	for _, at := range slices.Backward(passwords(v)) {
		v = v[:at[0]] + report.Hidden + v[at[1]:]
	}
	return v
}

// secretKeys lists the settings that are not shown. An undescribed setting is judged by its name.
func (s *setup) secretKeys(given connect.Config) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(given)), func(key string) bool {
		if k := findKey(s.keys, key); k != nil {
			return k.Type != connect.Secret
		}
		return unused(&s.plugin, key) && !soundsSecret.MatchString(key)
	})
}

var soundsSecret = regexp.MustCompile(`password|secret|token|jaas|credential|user\.info|\.key$`)

// unhide restores the values that given has as report.Hidden. was is nil if the caller may not reuse any.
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

// clip returns a short copy. The text may be part of a large request, which it must not keep in memory.
func clip(text string) string { return fmt.Sprintf("%.300s", text) }

// printable keeps a user's text from sending control characters to a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}
