package deploy

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"text/template"
)

// form is what a value may look like. None allows a space, a quote, $ or %, which mean something in one of the files.
type form struct {
	pattern string
	told    string
}

var (
	// clusterName leaves room for what Kubernetes appends to the names of pods and revisions.
	clusterName = form{`[a-z]([-a-z0-9]{0,38}[a-z0-9])?`, "up to 40 small letters, digits and hyphens, from a letter on, such as millstream"}
	namespace   = form{`[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?`, "up to 63 small letters, digits and hyphens, such as streaming"}
	objectName  = form{`[a-z0-9]([-.a-z0-9]{0,251}[a-z0-9])?`, "the name of an object: small letters, digits, dots and hyphens"}
	domainName  = form{`([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\.){1,8}[a-z]{2,63}`, "a domain in small letters, such as kafka.example.com"}
	imageName   = form{`[A-Za-z0-9][-\w./:@]{0,500}`, "the name of an image, such as millstream:1.2.3"}
	quantity    = form{`[1-9][0-9]{0,5}(Mi|Gi|Ti)`, "a whole number with Mi, Gi or Ti, such as 20Gi"}
	unitPath    = form{`(/[-\w.+]+)+`, "a whole path of letters, digits and . _ + -"}
)

// check refuses a value of another form, by the name of its option.
func (f form) check(option, value string) error {
	if regexp.MustCompile(`^(?:` + f.pattern + `)$`).MatchString(value) {
		return nil
	}
	return fmt.Errorf("--%s %.80q is not %s", option, value, f.told)
}

// checkGiven is check for a value that may be left out.
func (f form) checkGiven(option, value string) error {
	if value == "" {
		return nil
	}
	return f.check(option, value)
}

// mebibytes is the size of a quantity that has passed its check.
func mebibytes(checked string) int64 {
	number, unit := checked[:len(checked)-2], checked[len(checked)-2:]
	n, _ := strconv.ParseInt(number, 10, 64)
	return n << map[string]int{"Mi": 0, "Gi": 10, "Ti": 20}[unit]
}

// fill puts checked values into a text.
func fill(text string, values any) (string, error) {
	t, err := template.New("").Parse(text)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	err = t.Execute(&out, values)
	return out.String(), err
}
