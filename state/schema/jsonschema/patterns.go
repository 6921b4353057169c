package jsonschema

import (
	"errors"
	"fmt"
	"regexp/syntax"

	js "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/millstream-io/millstream/proto/pattern"
)

// patterns compiles those of one schema, each once and all within one budget.
type patterns struct {
	budget pattern.Budget
	known  map[string]js.Regexp // nil once the schema is compiled: what comes then is a value of the format regex, from any goroutine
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

// foreignPattern looks around or back, which Go's expressions do not. It is taken to match all.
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
