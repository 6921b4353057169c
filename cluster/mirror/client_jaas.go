package mirror

import (
	"errors"
	"regexp"
	"strings"
)

// jaasToken matches what Java's StreamTokenizer finds in a JAAS configuration: a comment, a quoted string, = or ;, or a word.
var jaasToken = regexp.MustCompile(`^\s*(?:(//[^\n]*|/\*(?s:.*?)\*/)|("(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*')|([=;])|([^\s=;"']+))`)

var jaasEscapes = strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\'`, `'`, `\n`, "\n", `\r`, "\r", `\t`, "\t", `\b`, "\b", `\f`, "\f", `\`, ``)

type jaasWord struct {
	text   string
	isSign bool // = or ;, unquoted
}

// parseJAAS returns the options of the one login module in a value of sasl.jaas.config. Its errors quote nothing of the text.
func parseJAAS(text string) (map[string]string, error) {
	var words []jaasWord
	for text = strings.TrimSpace(text); text != ""; {
		found := jaasToken.FindStringSubmatch(text)
		if found == nil {
			return nil, errors.New("has a quote that does not end")
		}
		text = text[len(found[0]):]
		switch comment, quoted, sign, word := found[1], found[2], found[3], found[4]; {
		case comment != "":
		case quoted != "":
			words = append(words, jaasWord{text: jaasEscapes.Replace(quoted[1 : len(quoted)-1])})
		default:
			words = append(words, jaasWord{sign + word, sign != ""})
		}
	}
	if len(words) == 0 {
		return nil, nil
	}
	last := len(words) - 1
	if last < 2 || words[0].isSign || words[1].isSign || words[last] != (jaasWord{";", true}) {
		return nil, errors.New("lacks the class, the word required, or the final semicolon")
	}
	options := map[string]string{}
	for rest := words[2:last]; len(rest) > 0; rest = rest[3:] {
		if len(rest) < 3 || rest[0].isSign || rest[1] != (jaasWord{"=", true}) || rest[2].isSign {
			return nil, errors.New("has an option without a value, or a second login module")
		}
		options[rest[0].text] = rest[2].text
	}
	return options, nil
}
