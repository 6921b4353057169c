package worker

import (
	_ "embed"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// ownWords lists the words in the messages of connectors, one per line. TestOwnWords writes the file.
//
//go:embed own_words.txt
var ownWords string

// wordlike is a secret that other text may contain by chance. Hiding it there would reveal it, as "[hidden]-cdc" does, so each
// occurrence is judged by its context.
type wordlike struct {
	secret  string
	visible bool // it is a word of a setting that is shown
	own     bool // it is a word of our messages
	part    bool // it occurs in either, maybe within a word
	plain   bool // it could be the name of a table
}

const (
	maxWordlikeBytes = 128
	contextBytes     = 40 // before an occurrence
)

var (
	plainWord = regexp.MustCompile(`^([\pL_]{1,12}|[0-9]{1,8})$`)

	// These match the end of what precedes an occurrence.
	afterCredential = regexp.MustCompile(`(?i)(pass(word|wd|phrase)?|pwd|secret|token|credentials?|(api|access|secret|private)[_. -]?key|` +
		`signature|bearer|basic|auth|authorization|identified by)( is| was)?([\s"'` + "`" + `\\:=(]|%20|%3[AD]|%22)+$`)
	afterNoun = regexp.MustCompile(`(?i)(^|[^a-z])(topic|table|column|field|relation|schema|database|collection|index|slot|publication|` +
		`bucket|connector)s?[\s"'` + "`" + `\\:=]+([\pL\pN_-]+["` + "`" + `]?\.["` + "`" + `]?)*[\pL\pN_-]*$`)
	afterUser   = regexp.MustCompile(`[\pL\pN_/]:$`)
	afterEscape = regexp.MustCompile(`(%[0-9A-Fa-f]{2}|\\[nrt]|\\u[0-9A-Fa-f]{4})$`)
)

// wordlikeOf is false for a secret that is hidden wherever it occurs.
func wordlikeOf(secret, visible, manual string) (wordlike, bool) {
	if len(secret) > maxWordlikeBytes {
		return wordlike{}, false
	}
	w := wordlike{secret: secret, plain: plainWord.MatchString(secret)}
	w.part = strings.Contains(visible, secret) || strings.Contains(manual, secret) || strings.Contains(ownWords, secret)
	if w.part {
		w.visible, w.own = hasWord(visible, secret), hasWord(manual, secret) || hasWord(ownWords, secret)
	}
	return w, w.part || w.plain
}

func hasWord(text, word string) bool {
	for at := 0; ; at += len(word) {
		i := strings.Index(text[at:], word)
		at += i
		if i < 0 {
			return false
		}
		if !glued(text[:at], text[at+len(word):], inWord) {
			return true
		}
	}
}

func inWord(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || r == '_' || r == '-' }

// glued reports whether the text on either side of an occurrence continues it.
func glued(before, after string, continues func(rune) bool) bool {
	last, _ := utf8.DecodeLastRuneInString(before)
	next, _ := utf8.DecodeRuneInString(after)
	return continues(next) || continues(last) && !afterEscape.MatchString(before[max(0, len(before)-unitBytes):])
}

// hide judges text as if label stood before it.
func (w wordlike) hide(label, text string) string {
	var b strings.Builder
	done := 0
	for at := 0; ; at += len(w.secret) {
		i := strings.Index(text[at:], w.secret)
		at += i
		if i < 0 {
			break
		}
		before := text[max(0, at-contextBytes):at]
		if at < contextBytes {
			before = label + before
		}
		if w.isEchoed(before, text[at+len(w.secret):]) {
			b.WriteString(text[done:at] + report.Hidden)
			done = at + len(w.secret)
		}
	}
	if done == 0 {
		return text
	}
	return b.String() + text[done:]
}

// isEchoed distinguishes an occurrence that repeats the secret from an unrelated word. A more common word needs more evidence.
func (w wordlike) isEchoed(before, after string) bool {
	sameClass := unicode.IsLetter
	if unicode.IsDigit(rune(w.secret[0])) {
		sameClass = unicode.IsDigit
	}
	switch {
	case w.part && glued(before, after, inWord), glued(before, after, sameClass), strings.HasPrefix(after, "://"):
		return false
	case strings.HasPrefix(after, `":`) && (strings.HasSuffix(before, `{"`) || strings.HasSuffix(before, `,"`)): // a name in JSON
		return false
	case afterCredential.MatchString(before), afterUser.MatchString(before) && (sameClass('a') || strings.HasPrefix(after, "@")):
		return true
	case w.visible, afterNoun.MatchString(before):
		return false
	case w.own: // as a value, and not in a sentence
		return before == "" && after == "" || strings.HasSuffix(before, "=") || strings.HasSuffix(before, ": ") && after == "" ||
			strings.HasSuffix(before, `"`) && hasAnyPrefix(after, `"`, `\"`) || strings.HasSuffix(before, "'") && strings.HasPrefix(after, "'")
	}
	return true
}
