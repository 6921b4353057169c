package fault

import (
	"errors"
	"strings"
)

// maxText bounds the text of a refusal in bytes: it may quote a name as long as the client likes, and a status
// travels in headers, which clients bound.
const maxText = 1500

// Words are an error as it travels to another program: valid UTF-8 of a bounded length.
type Words struct {
	Reason  string // Code.Reason
	Message string // without the hint
	Hint    string
}

// WordsOf puts an error into words. It must not be nil.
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

// Err is the error that the words stand for. A reason of a newer build is Unknown, and so is that of no error.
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
