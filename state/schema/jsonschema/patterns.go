package jsonschema

import (
	"errors"
	"fmt"
	"regexp/syntax"

	js "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/millstream-io/millstream/proto/pattern"
)

// patterns compiles the patterns of one schema, each once and all within one budget.
type patterns struct {
	budget pattern.Budget
	known  map[string]js.Regexp // nil once the schema is compiled; later calls are for values of the format regex, from any goroutine
}

func (p *patterns) compile(text string) (js.Regexp, error) {
	if p.known == nil {
		return compilePattern(new(pattern.Budget), text)
	}
	if compiled := p.known[text]; compiled != nil {
		return compiled, nil
	}
	compiled, err := compilePattern(&p.budget, text)
	p.known[text] = compiled
	return compiled, err
}

// foreignPattern is a pattern with lookaround or backreferences, which Go does not support. It is assumed to match everything.
type foreignPattern string

func (p foreignPattern) String() string          { return string(p) }
func (p foreignPattern) MatchString(string) bool { return true }

func compilePattern(budget *pattern.Budget, text string) (js.Regexp, error) {
	compiled, err := budget.Compile(text)
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		switch e.Code {
		case syntax.ErrInvalidPerlOp, syntax.ErrInvalidEscape, syntax.ErrInvalidNamedCapture, syntax.ErrInvalidRepeatSize:
			return foreignPattern(text), nil
		}
		return nil, fmt.Errorf("%s", e.Code)
	}
	if err != nil {
		return nil, err
	}
	return compiled, nil
}
