package fault

import (
	"errors"
	"strings"
)

// maxText bounds the text of an error in bytes. The text may quote an arbitrarily long name from the client, and a status travels
// in headers, whose size clients limit.
const maxText = 1500

// Words is the serializable form of an error, for another program: valid UTF-8 of a bounded length.
type Words struct {
	Reason  string // Code.Reason
	Message string // without the hint
	Hint    string
}

// WordsOf converts an error, which must not be nil.
func WordsOf(err error) Words {
	message, hint := err.Error(), ""
	var f *Error
	if errors.As(err, &f) && f.Hint != "" {
		message, hint = strings.TrimSuffix(message, "; "+f.Hint), f.Hint
	}
	return Words{CodeOf(err).Reason(), cut(message), cut(hint)}
}

func cut(s string) string {
	if len(s) > maxText {
		s = s[:maxText] + "…"
	}
	return strings.ToValidUTF8(s, "?")
}

// Err converts back to an error. A reason from a newer build becomes Unknown, and so does the reason that means no error.
func (w Words) Err() error {
	code, ok := CodeOfReason(w.Reason)
	if !ok || code == None {
		code, w.Message = Unknown, strings.TrimPrefix(w.Reason+": "+w.Message, ": ")
	}
	f := New(code, "%s", w.Message)
	if w.Hint != "" {
		f = f.WithHint("%s", w.Hint)
	}
	return f
}
