package transform

// Expr reads a missing field as nil, so its paths are wanted fields too, unless the expression allows for that:
//
//	value.a > 1 && key['b'] != 'x'            wants a, and b in the key
//	value.a != nil && value.a.b > value.c     wants only c

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
)

var (
	// pathOrText matches a quoted text, or a path such as value.a?.b or key['a'], and the parenthesis after it if it ends in a method.
	pathOrText = regexp.MustCompile(`'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|` + "`[^`]*`|" +
		`(?:^|[^.\pL\w'"` + "`" + `])(value|key)((?:\??\.[\pL\w]+|(?:\?\.)?\[\s*(?:'[^'\\]*'|"[^"\\]*")\s*\])+)(\()?`)
	pathStep = regexp.MustCompile(`\.([\pL\w]+)|\[\s*'([^']*)'|\[\s*"([^"]*)"`)

	nilTestBefore = regexp.MustCompile(`\bnil\s*[=!]=\s*$`)
	nilTestAfter  = regexp.MustCompile(`^\s*(\?\?|[=!]=\s*nil\b)`)
	// beyondPaths matches an expression that asks which fields there are, or has a variable with the name of a record's part.
	beyondPaths = regexp.MustCompile(`['"]\s+(not\s+)?in\s+(value|key)\b|\blet\s+(value|key)\b`)
)

// fieldsInExpressions takes the settings of Expr.
func fieldsInExpressions(c connect.Config) (all []*wantedField) {
	for _, key := range slices.Sorted(maps.Keys(c)) {
		if isExpression(key) && !beyondPaths.MatchString(c[key]) {
			all = append(all, fieldsInExpression(c[key])...)
		}
	}
	return all
}

func fieldsInExpression(source string) (wanted []*wantedField) {
	const reach = 20 // bounds the work for a long expression
	var tested []*wantedField
	for _, at := range pathOrText.FindAllStringSubmatchIndex(source, -1) {
		if isText := at[2] < 0; isText {
			continue
		}
		var path []string
		for _, step := range pathStep.FindAllStringSubmatch(source[at[4]:at[5]], -1) {
			path = append(path, step[1]+step[2]+step[3])
		}
		if endsInMethod := at[6] >= 0; endsInMethod {
			path = path[:len(path)-1]
		}
		f := &wantedField{Field: &Field{name: strings.Join(path, "."), path: path}, inKey: source[at[2]:at[3]] == "key"}
		switch {
		case len(path) == 0:
		case nilTestBefore.MatchString(source[max(0, at[2]-reach):at[2]]) || nilTestAfter.MatchString(source[at[1]:]):
			tested = append(tested, f)
		default:
			wanted = append(wanted, f)
		}
	}
	return slices.DeleteFunc(wanted, func(f *wantedField) bool {
		return slices.ContainsFunc(tested, func(t *wantedField) bool { return t.inKey == f.inKey && strings.HasPrefix(f.name+".", t.name+".") })
	})
}
