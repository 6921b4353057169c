package http

import (
	"errors"
	"net/url"
	"regexp"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
)

var afterHost = regexp.MustCompile(`^[^/]*//[^/?#]*[/?]`)

// template is a URL with placeholders.
type template struct {
	messages.Template

	origin *url.URL
}

func parseTemplate(text string) (t template, problems []connect.Problem) {
	text = strings.TrimSpace(text)
	var err error
	t.Template, err = messages.ParseTemplateOf(text, "topic", "partition", "offset", "digest", "key", "key.FIELD", "value.FIELD")
	switch before, _, found := strings.Cut(text, "${"); {
	case err != nil:
		return t, connect.Problemf("url", "%v", err)
	case found && !afterHost.MatchString(before):
		return t, connect.Problemf("url", "has a placeholder before its path: a record may not choose the host")
	case strings.Contains(t.Sample(), "#"):
		return t, connect.Problemf("url", "takes no #, since what follows it is not sent: write %%23")
	}
	t.origin, problems = address(t.Sample())
	return t, problems
}

// fill returns the URL for a record. Text from the record stays within one path segment or one query value. suffix follows
// ${offset}; see history.Branch.Suffix.
func (t template) fill(r *connect.Record, suffix string) (string, error) {
	return t.FillWith(r, func(before, of, text string) (string, error) {
		if of == "offset" {
			text += suffix
		}
		switch {
		case !strings.Contains(before, "?") && strings.Trim(text, ".") == "" && len(text) < 3:
			return "", errors.New(`a step that is empty, "." or ".." would lead to another path`)
		case len(before)+len(text) > maxURLBytes:
			return "", errors.New("a URL has no room")
		}
		return strings.ReplaceAll(url.QueryEscape(text), "+", "%20"), nil
	})
}
