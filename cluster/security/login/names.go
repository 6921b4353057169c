package login

import (
	"crypto/x509"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/pattern"
)

// ValidateCertificateNames returns fault.InvalidConfig for the first mapping rule that cannot be used. A rule is one of
//
//	DEFAULT                            the whole subject, as Java writes it: CN=orders,O=shop
//	RULE:pattern/replacement/          for a subject that the pattern matches as a whole
//	SAN:dns:pattern/replacement/       the same for the first alternative name of a kind: dns, uri or email
//
// with L or U at the end for a name in lower or upper case. The first two are Kafka's ssl.principal.mapping.rules. A slash inside
// is written \/. A pattern has Go's syntax; $1 and ${name} are its groups. The first rule that matches applies, and no rules mean
// DEFAULT.
func ValidateCertificateNames(rules []string) error {
	_, err := parseNameRules(rules)
	return err
}

const ruleSyntax = `(?:RULE|SAN:(dns|uri|email)):((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?)`

var (
	wholeRule   = regexp.MustCompile(`^` + ruleSyntax + `$`)
	leadingRule = regexp.MustCompile(`^` + ruleSyntax)
)

// SplitCertificateNames splits a setting in Kafka's format into its rules, at the commas and line breaks outside of a rule.
// Invalid text is kept, for ValidateCertificateNames to report.
func SplitCertificateNames(setting string) []string {
	var rules []string
	for {
		setting = strings.TrimLeft(setting, ", \t\r\n")
		if setting == "" {
			return rules
		}
		end := len(leadingRule.FindString(setting))
		if more := strings.IndexAny(setting[end:], ",\n"); more >= 0 {
			end += more
		} else {
			end = len(setting)
		}
		if rule := strings.TrimSpace(setting[:end]); rule != "" {
			rules = append(rules, rule)
		}
		setting = setting[end:]
	}
}

type nameRule struct {
	of       string         // a kind of alternative name; empty: the subject
	pattern  *regexp.Regexp // nil: DEFAULT
	template string         // for Expand
	letters  string         // "L", "U" or empty
}

func parseNameRules(texts []string) ([]nameRule, error) {
	if len(texts) == 0 {
		return []nameRule{{}}, nil
	}
	rules := make([]nameRule, len(texts))
	for i, text := range texts {
		var err error
		if rules[i], err = parseNameRule(strings.TrimSpace(text)); err != nil {
			return nil, fault.New(fault.InvalidConfig, "the rule %#q for the names of certificates cannot be used: %w", text, err).
				WithHint(`write DEFAULT, RULE:pattern/replacement/ or SAN:dns|uri|email:pattern/replacement/, such as RULE:^CN=([^,]+).*/$1/L`)
		}
	}
	return rules, nil
}

func parseNameRule(text string) (nameRule, error) {
	if text == "DEFAULT" {
		return nameRule{}, nil
	}
	parts := wholeRule.FindStringSubmatch(text)
	if parts == nil {
		return nameRule{}, errors.New(`it has not the form of one, in which a slash inside is written \/`)
	}
	r := nameRule{of: parts[1], letters: parts[4]}
	var err error
	if r.pattern, err = new(pattern.Budget).Whole(parts[2]); err != nil {
		return r, fmt.Errorf("%w (patterns have Go's syntax, which does not look ahead or back)", err)
	}
	r.template, err = templateOf(parts[3], r.pattern)
	return r, err
}

var replacementPart = regexp.MustCompile(`(?s)\\.|\$\{\w+\}|\$\d*|.`)

// templateOf converts a replacement from Java's syntax to Go's, where "$1x" would be a group of that name. A missing group is
// rejected: as literal text or as an empty string, it would give many certificates the same name.
func templateOf(replacement string, re *regexp.Regexp) (string, error) {
	var out strings.Builder
	for _, part := range replacementPart.FindAllString(replacement, -1) {
		if part[0] != '$' {
			out.WriteString(strings.ReplaceAll(strings.TrimPrefix(part, `\`), "$", "$$"))
			continue
		}
		group, rest := re.SubexpIndex(strings.Trim(part, "${}")), ""
		for end := 2; end <= len(part); end++ { // as many digits as still name a group
			if n, err := strconv.Atoi(part[1:end]); err == nil && n <= re.NumSubexp() {
				group, rest = n, part[end:]
			}
		}
		if group < 0 {
			return "", fmt.Errorf("its pattern has no group %s", part)
		}
		out.WriteString("${" + strconv.Itoa(group) + "}" + rest)
	}
	return out.String(), nil
}

func nameOf(rules []nameRule, c *x509.Certificate, subject string) (name string, ok bool) {
	for _, r := range rules {
		if r.pattern == nil {
			return subject, true
		}
		for _, text := range r.texts(c, subject) {
			if groups := r.pattern.FindStringSubmatchIndex(text); groups != nil {
				return r.inCase(string(r.pattern.ExpandString(nil, r.template, text, groups))), true
			}
		}
	}
	return "", false
}

func (r nameRule) texts(c *x509.Certificate, subject string) (all []string) {
	switch r.of {
	case "dns":
		return c.DNSNames
	case "email":
		return c.EmailAddresses
	case "uri":
		for _, u := range c.URIs {
			all = append(all, u.String())
		}
		return all
	}
	return []string{subject}
}

func (r nameRule) inCase(name string) string {
	switch r.letters {
	case "L":
		return strings.ToLower(name)
	case "U":
		return strings.ToUpper(name)
	}
	return name
}
