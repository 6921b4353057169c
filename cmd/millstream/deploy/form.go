package deploy

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"text/template"
)

// form is the syntax that a value must have. None allows a space, a quote, $ or %, which are special in one of the files.
type form struct {
	pattern string
	told    string
}

var (
	// clusterName leaves room for what Kubernetes appends to the names of pods and revisions.
	clusterName = form{`[a-z]([-a-z0-9]{0,38}[a-z0-9])?`,
		"up to 40 lowercase letters, digits and hyphens, starting with a letter, such as millstream"}
	namespace  = form{`[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?`, "up to 63 lowercase letters, digits and hyphens, such as streaming"}
	objectName = form{`[a-z0-9]([-.a-z0-9]{0,251}[a-z0-9])?`, "the name of an object: lowercase letters, digits, dots and hyphens"}
	domainName = form{`([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\.){1,8}[a-z]{2,63}`, "a domain in lowercase letters, such as kafka.example.com"}
	imageName  = form{`[A-Za-z0-9][-\w./:@]{0,500}`, "the name of an image, such as millstream:1.2.3"}
	quantity   = form{`[1-9][0-9]{0,5}(Mi|Gi|Ti)`, "a whole number with Mi, Gi or Ti, such as 20Gi"}
	unitPath   = form{`(/[-\w.+]+)+`, "an absolute path of letters, digits and . _ + -"}
)

// check rejects a value that does not match, and names its flag in the error.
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

// mebibytes returns the size of a validated quantity in MiB.
func mebibytes(checked string) int64 {
	number, unit := checked[:len(checked)-2], checked[len(checked)-2:]
	n, _ := strconv.ParseInt(number, 10, 64)
	return n << map[string]int{"Mi": 0, "Gi": 10, "Ti": 20}[unit]
}

// fill executes a template with validated values.
func fill(text string, values any) (string, error) {
	t, err := template.New("").Parse(text)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	err = t.Execute(&out, values)
	return out.String(), err
}
