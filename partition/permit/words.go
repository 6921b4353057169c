package permit

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/access"
)

// Words formats an ACL as arguments of `millstream acl allow` and `deny`, safe to paste into a shell.
func Words(r access.Rule) string { return wordsOf(r) }

// Removal is the command line that removes an ACL.
func Removal(r access.Rule) string {
	if r.Permission == access.Deny {
		return "millstream acl rm " + wordsOf(r, "--deny")
	}
	return "millstream acl rm " + wordsOf(r)
}

func wordsOf(r access.Rule, options ...string) string {
	words := []string{userOf(r.Principal), r.Operation.String(), r.Kind.String()}
	if r.Kind != access.Cluster {
		words = append(words, r.Name)
	}
	if r.Pattern == access.Prefixed {
		options = append(options, "--prefix")
	}
	if r.Host != wildcard {
		options = append(options, "--host", r.Host)
	}
	return Arguments(words, options...)
}

// Arguments is the end of a command line, safe to paste into a shell whatever the words are.
func Arguments(words []string, options ...string) string {
	line := slices.Concat(words, options)
	if slices.ContainsFunc(words, func(w string) bool { return strings.HasPrefix(w, "-") }) {
		line = slices.Concat(options, []string{"--"}, words) // or the name would be read as an option
	}
	for i, word := range line {
		line[i] = Quoted(word)
	}
	return strings.Join(line, " ")
}

// Quoted quotes a string as one shell word. A backslash is written outside the quotes, because some shells interpret it inside
// them.
func Quoted(word string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.,:/@+"
	if word != "" && strings.Trim(word, plain) == "" {
		return word
	}
	return "'" + strings.NewReplacer(`'`, `'\''`, `\`, `'\\'`).Replace(word) + "'"
}
