package pgtext

import (
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// maxNestedBytes bounds a nested value, since short elements such as 1e4000 expand.
const maxNestedBytes = 16 << 20

var (
	errArray = sqlstate.Define("22P02", `it is no array with the dimensions of its type; write {1,2} or {"a b",NULL}`)
	errLarge = sqlstate.Define("54000", "it would take more than 16 MiB of memory")
)

func parseArray(t row.Type, s string, zone *time.Location) (row.Value, error) {
	if IsVector(t) {
		s = "{" + strings.Join(strings.Fields(s), ",") + "}"
	}
	p := arrayParser{s, zone}
	v, err := p.array(*t.Element)
	if err == nil && p.rest != "" {
		err = errArray
	}
	return v, err
}

// arrayParser recurses by the type, so the text cannot deepen the stack.
type arrayParser struct {
	rest string
	zone *time.Location
}

func (p *arrayParser) take(mark string) (ok bool) {
	p.rest, ok = strings.CutPrefix(strings.TrimLeft(p.rest, whiteSpace), mark)
	return ok
}

func (p *arrayParser) array(element row.Type) (row.Value, error) {
	if !p.take("{") {
		return row.Value{}, errArray
	}
	var packed []byte
	for !p.take("}") {
		if len(packed) > 0 && !p.take(",") {
			return row.Value{}, errArray
		}
		v, err := p.element(element)
		if err != nil {
			return v, err
		}
		if packed = row.AppendPacked(packed, v); len(packed) > maxNestedBytes {
			return v, errLarge
		}
	}
	return row.FromText(string(packed)), nil
}

func (p *arrayParser) element(t row.Type) (row.Value, error) {
	quoted, ends := p.take(`"`), `,{}"`
	if quoted {
		ends = `"`
	} else if t.Kind == row.Array && strings.HasPrefix(p.rest, "{") {
		return p.array(*t.Element)
	}
	var text []byte
	kept, literal := 0, quoted // white space after text[:kept] is dropped
	for ; p.rest != "" && strings.IndexByte(ends, p.rest[0]) < 0; p.rest = p.rest[1:] {
		escaped := p.rest[0] == '\\' && len(p.rest) > 1
		if escaped {
			p.rest, literal = p.rest[1:], true
		}
		if text = append(text, p.rest[0]); quoted || escaped || strings.IndexByte(whiteSpace, p.rest[0]) < 0 {
			kept = len(text)
		}
	}
	switch s := string(text[:kept]); {
	case quoted && !p.take(`"`), !quoted && s == "":
		return row.Value{}, errArray
	case literal || !strings.EqualFold(s, "null"):
		return Parse(t, s, p.zone)
	}
	return row.Value{}, nil
}
