package http

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var (
	placeholder      = regexp.MustCompile(`\$?\{[^{}]*\}`) // people leave the dollar out
	knownPlaceholder = regexp.MustCompile(`^(topic|partition|offset|key|(key|value)(\.[^.]+)+)$`)
	behindHost       = regexp.MustCompile(`^[^/]*//[^/?#]*[/?]`)
)

// template is a URL with placeholders: texts[0], names[0], texts[1] and so on.
type template struct {
	texts, names []string
	origin       *url.URL
}

func parseTemplate(text string) (t template, problems []connect.Problem) {
	text = strings.TrimSpace(text)
	t.texts = placeholder.Split(text, -1)
	for _, found := range placeholder.FindAllString(text, -1) {
		t.names = append(t.names, strings.Trim(found, "${}"))
	}
	if len(t.names) > 0 && !behindHost.MatchString(t.texts[0]) {
		return t, connect.Problemf("url", "has a placeholder before its path: a record may not choose the host")
	}
	if strings.ContainsAny(strings.Join(t.texts, ""), "{}#") || slices.ContainsFunc(t.names, unknownPlaceholder) {
		return t, connect.Problemf("url", "takes no #, and in braces only topic, partition, offset, key, key.FIELD and value.FIELD")
	}
	t.origin, problems = address(strings.Join(t.texts, "x"))
	return t, problems
}

func unknownPlaceholder(name string) bool { return !knownPlaceholder.MatchString(name) }

// fill is the URL for a record. What the record gives stays one step of the path, or one value of the query.
func (t template) fill(r *connect.Record) (string, error) {
	filled, inQuery := t.texts[0], false
	for i, name := range t.names {
		text, ok := placeholderText(r, name)
		inQuery = inQuery || strings.Contains(t.texts[i], "?")
		switch {
		case !ok:
			return "", fmt.Errorf("it has nothing for {%s} of url", name)
		case !inQuery && strings.Trim(text, ".") == "" && len(text) < 3:
			return "", fmt.Errorf("its {%s} is empty, . or .., which would lead to another path", name)
		case len(filled)+len(text) > maxURLBytes:
			return "", fmt.Errorf("its {%s} is too long for a URL", name)
		}
		filled += strings.ReplaceAll(url.QueryEscape(text), "+", "%20") + t.texts[i+1]
	}
	return filled, nil
}

func placeholderText(r *connect.Record, name string) (text string, ok bool) {
	steps := strings.Split(name, ".")
	v := r.Value
	switch steps[0] {
	case "topic":
		return r.Topic, true
	case "partition":
		return strconv.Itoa(int(r.Place.Number)), true
	case "offset":
		return strconv.FormatInt(int64(r.Place.Offset), 10), true
	case "key":
		v = r.Key
	}
	for _, step := range steps[1:] {
		v, _ = v.Field(step) // what is not there is null
	}
	return string(data.AppendText(nil, v)), v.Tree != nil
}
