package worker

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/topology/connect"
)

// leastSecretBytes keeps a "1" from being taken out of every message.
const leastSecretBytes = 4

// scrubber takes secrets out of text. The zero value knows none. Once it is sealed it is safe for concurrent use.
type scrubber struct {
	secrets  []string
	visible  []string          // text that anyone who sees the connector knows
	manual   []string          // the plugin's documentation
	replacer *strings.Replacer // for the secrets that resemble no other text
	wordlike []wordlike        // the others
}

// addVisible gives s the visible settings and their descriptions.
func (s *scrubber) addVisible(p *connect.Plugin, keys []connect.Key, given connect.Config, secret []string) {
	s.visible = append(s.visible, p.Name)
	for key, v := range given {
		if _, hidden := slices.BinarySearch(secret, key); !hidden {
			s.visible = append(s.visible, strings.Split(show(v, false), report.Hidden)...)
		}
	}
	s.manual = append(s.manual, p.Aliases...)
	for _, k := range keys {
		s.manual = append(append(s.manual, k.Name, k.Doc), k.Choices...)
		if given[k.Name] == "" && k.Type != connect.Secret {
			s.visible = append(s.visible, k.Default)
		}
	}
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
	v = strings.TrimSpace(v)
	if len(v) < leastSecretBytes {
		return
	}
	inGo := strconv.Quote(v)
	inJSON, _ := json.Marshal(v) // a string can always be encoded
	s.secrets = append(s.secrets, v, inGo[1:len(inGo)-1], string(inJSON[1:len(inJSON)-1]), url.QueryEscape(v), url.PathEscape(v),
		url.UserPassword("", v).String()[1:])
}

func (s *scrubber) seal() {
	// The longest comes first, so that nothing is left of one that begins with another.
	slices.SortFunc(s.secrets, func(a, b string) int { return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(a, b)) })
	var pairs []string
	visible, manual := strings.Join(s.visible, "\n"), strings.Join(s.manual, "\n")
	for _, v := range slices.Compact(s.secrets) {
		if w, ok := wordlikeOf(v, visible, manual); ok {
			s.wordlike = append(s.wordlike, w)
		} else {
			pairs = append(pairs, v, report.Hidden)
		}
	}
	s.visible, s.manual = nil, nil
	if len(pairs) > 0 {
		s.replacer = strings.NewReplacer(pairs...)
	}
}

func (s *scrubber) empty() bool { return s.replacer == nil && s.wordlike == nil }

func (s *scrubber) text(v string) string { return s.labelled("", v) }

// labelled is like text, for the value of an attribute or a header, whose name may distinguish a password from a topic.
func (s *scrubber) labelled(name, v string) string {
	if s.replacer != nil {
		v = s.replacer.Replace(v)
	}
	if name != "" && s.wordlike != nil {
		name += "="
	}
	for _, w := range s.wordlike {
		v = w.hide(name, v)
	}
	return v
}

// maxErrorRunes limits the stored text of an error, because the external system may respond with a whole web page.
const maxErrorRunes = 4000

// told returns an error's text without secrets, cut to maxErrorRunes.
func (s *scrubber) told(err error) string {
	return fmt.Sprintf("%.*s", maxErrorRunes, s.text(err.Error()))
}
