package mirrorstatus

import (
	"regexp"
	"strings"

	"github.com/millstream-io/millstream/cluster/mirror"
)

// hiddenName stands for a topic that the reader may not describe.
const hiddenName = "[hidden]"

// topicWord matches the longest run of the characters of topic names.
var topicWord = regexp.MustCompile(`[a-zA-Z0-9._-]+`)

// Hide replaces the words of a text that name hidden topics, also before a full stop and in the subjects of their schemas.
func Hide(text string, hidden map[string]bool) string {
	if len(hidden) == 0 {
		return text
	}
	return topicWord.ReplaceAllStringFunc(text, func(word string) string {
		for _, ending := range []string{"", ".", "-key", "-value"} {
			if name, ok := strings.CutSuffix(word, ending); ok && hidden[name] {
				return hiddenName + ending
			}
		}
		return word
	})
}

// hideNames covers the texts of the plugin, which knows no reader.
func hideNames(s *mirror.Status, topics []topic) {
	hidden := map[string]bool{}
	for _, t := range topics {
		if t.hidden {
			hidden[t.Name] = true
		}
	}
	for i := range s.Problems {
		s.Problems[i].What = Hide(s.Problems[i].What, hidden)
	}
	for i := range s.Topics {
		s.Topics[i].Reason = Hide(s.Topics[i].Reason, hidden)
	}
}
