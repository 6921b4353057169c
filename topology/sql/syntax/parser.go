package syntax

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
)

const (
	// MaxText is the maximum size, in bytes, of the text for Parse and ParseExpr.
	MaxText = 4 << 20

	// MaxDepth is the maximum depth of an expression tree. Each operator of a chain such as a OR b OR c is one level.
	MaxDepth = 2000
)

const unsupportedSuffix = " is not supported"

// The SQLSTATEs of the parser's errors.
const (
	syntaxError     = "42601"
	notSupported    = "0A000"
	tooComplex      = "54001"
	undefinedObject = "42704"
	undefinedSchema = "3F000"
	windowingError  = "42P20"
	invalidValue    = "22023"
)

// Parse parses statements that end with semicolons; the last semicolon is optional. The error is an *Error, the first in the
// text.
func Parse(text string) ([]Statement, error) { return newParser(text, "").statements() }

// ParseDialect is Parse for the full grammar, in which a query is a *Query. SET dialect switches the dialect for the rest of the text.
func ParseDialect(text string, dialect Dialect) ([]Statement, error) {
	return newParser(text, cmp.Or(dialect, KSQL)).statements()
}

// ParseContext is ParseDialect, and ends with the cause of ctx.
//
// Unstable: it is for the engine and its gateways.
func ParseContext(ctx context.Context, text string, dialect Dialect) (_ []Statement, err error) {
	defer checkpoint.Recover(&err)
	p := newParser(text, cmp.Or(dialect, KSQL))
	p.interrupted = func() error { return context.Cause(ctx) }
	return p.statements()
}

func (p *parser) statements() ([]Statement, error) {
	var all []Statement
	for p.tok.kind != endToken {
		if p.accept(";") {
			continue
		}
		all = append(all, p.statement())
		switch {
		case p.atEnd():
		case slices.Contains(verbs, p.tok.key):
			p.fail(p.tok.pos, "a semicolon is missing before %s", p.tok.text)
		default:
			p.unexpected("the end of the statement")
		}
		p.secret = false
	}
	if p.err != nil {
		return nil, p.err
	}
	return all, nil
}

// ParseExpr reads one expression. The error is an *Error.
func ParseExpr(text string) (Expr, error) { return newParser(text, "").onlyExpression() }

// ParseExprDialect is ParseExpr for the full grammar.
func ParseExprDialect(text string, dialect Dialect) (Expr, error) {
	return newParser(text, cmp.Or(dialect, KSQL)).onlyExpression()
}

func (p *parser) onlyExpression() (Expr, error) {
	e := p.expression()
	if p.tok.kind != endToken {
		p.unexpected("the end of the expression")
	}
	p.resolveWindows()
	if p.err != nil {
		return nil, p.err
	}
	return e, nil
}

// parser keeps its first error and from then on sees only the end of the text, so its steps need not check for errors.
type parser struct {
	lexer     lexer
	tok, last token
	err       error
	nesting   int

	interrupted checkpoint.Check

	tried    []string // the keywords that tok was compared with: what it may be a misspelling of
	misspelt *Error   // the error to report instead if last, which was parsed as an alias, is followed by text that does not fit
	unitEnd  int      // the offset after the newest duration in an expression that was written without INTERVAL

	initial  Dialect // what RESET dialect returns to
	brackets int     // how many are open
	secret   bool    // errors must not quote the current statement

	modifying bool // the statement is an UPDATE or a DELETE, in which RETURNING is no alias

	scope   queryScope
	size    treeSize
	sized   bool                // a type has had a length
	casting bool                // the current type is that of a cast
	rows    map[*Construct]bool // the row constructors, which compare differently from STRUCTs
}

func newParser(text string, dialect Dialect) *parser {
	p := &parser{lexer: newLexer(text), initial: dialect}
	p.lexer.dialect = dialect
	switch {
	case len(text) > MaxText:
		p.failCode(tooComplex, p.lexer.at, "the text has %d bytes, and at most %d are read at once; send its statements in parts",
			len(text), MaxText)
	case strings.HasPrefix(text, "\xff\xfe"), strings.HasPrefix(text, "\xfe\xff"):
		p.fail(p.lexer.at, "the text is UTF-16; save it as UTF-8")
	case strings.Index(text, "\x00") == 1 && beginsWord(rune(text[0])): // UTF-16 without its mark: the first letter is no keyword
		p.lexer.skip(1)
		p.fail(p.lexer.at, "%s", unexpectedCharacter(0))
	case !utf8.ValidString(text):
		at := 0
		for r, n := utf8.DecodeRuneInString(text); r != utf8.RuneError || n > 1; r, n = utf8.DecodeRuneInString(text[at:]) {
			at += n
		}
		p.lexer.skip(at)
		p.fail(p.lexer.at, "the byte 0x%02X is not UTF-8: the text may be in Latin-1 or another code page; save it as UTF-8", text[at])
	}
	p.advance()
	return p
}

// advance takes the current token.
func (p *parser) advance() token {
	p.last, p.tried, p.misspelt = p.tok, p.tried[:0], nil
	switch p.last.key {
	case "(", "[":
		p.brackets++
	case ")", "]":
		p.brackets--
	}
	if p.interrupted.Poll(); p.err == nil {
		p.tok = p.lexer.next()
	}
	return p.last
}

// peek is the token after the current one.
func (p *parser) peek() token { return p.ahead(1) }

// ahead is the nth token after the current one.
func (p *parser) ahead(n int) (t token) {
	if p.err != nil {
		return token{}
	}
	ahead := p.lexer
	for range n {
		t = ahead.next()
	}
	return t
}

// full reports whether the grammar is that of ParseDialect.
func (p *parser) full() bool { return p.lexer.dialect != "" }

func (p *parser) postgres() bool { return p.lexer.dialect == Postgres }

// is reports whether t is one of these keywords or signs.
func (t token) is(keys ...string) bool { return slices.Contains(keys, t.key) }

// isName reports whether t can be the name of a column.
func (t token) isName() bool { return t.kind == quotedToken || t.kind == wordToken && !reserved[t.key] }

// acceptAny takes one of the keys if it comes next.
func (p *parser) acceptAny(keys ...string) bool { return slices.ContainsFunc(keys, p.accept) }

// expectAll consumes the keys in their order.
func (p *parser) expectAll(keys ...string) {
	for _, key := range keys {
		p.expect(key)
	}
}

func (p *parser) atEnd() bool { return p.tok.ends() }

// ends reports whether a statement ends before t.
func (t token) ends() bool { return t.kind == endToken || t.key == ";" }

// accept takes a keyword or a sign if it comes next.
func (p *parser) accept(key string) bool {
	if p.tok.key == key {
		p.advance()
		return true
	}
	if beginsWord(rune(key[0])) {
		p.tried = append(p.tried, key)
	}
	return false
}

// acceptBoth takes two tokens or none, so that the first alone can be a name.
func (p *parser) acceptBoth(first, second string) bool {
	return p.tok.key == first && p.peek().key == second && p.accept(first) && p.accept(second)
}

// expect consumes one of the keys, and returns it.
func (p *parser) expect(keys ...string) string {
	for _, key := range keys {
		if p.accept(key) {
			return key
		}
	}
	if len(keys) == 1 && !beginsWord(rune(keys[0][0])) {
		p.unexpected("'" + keys[0] + "'")
	} else {
		p.unexpected(oneOf(keys))
	}
	return ""
}

// open takes an opening bracket, and returns it for close.
func (p *parser) open(bracket string) token {
	p.expect(bracket)
	return p.last
}

// close takes the bracket that belongs to open.
func (p *parser) close(open token) {
	bracket := ")"
	switch open.key {
	case "[":
		bracket = "]"
	case "<":
		bracket = ">"
		if p.tok.is(">=", ">>") { // x::ARRAY<INT>=y
			p.resume(p.tok.pos, 1)
			return
		}
	}
	if !p.accept(bracket) {
		p.unexpected(fmt.Sprintf("'%s' to close the '%s' at %d:%d", bracket, open.key, open.pos.Line, open.pos.Column))
	}
}

// resume replaces the current token by the n bytes at from.
func (p *parser) resume(from Pos, n int) {
	p.lexer.at, p.tok.end = from, from.Offset+n
	p.lexer.skip(n)
	p.advance()
}

// list calls each for every entry of a list with commas.
func (p *parser) list(each func()) {
	for each(); p.accept(","); {
		each()
	}
}

// bracketed is list, in parentheses.
func (p *parser) bracketed(each func()) {
	open := p.open("(")
	p.list(each)
	p.close(open)
}

func (p *parser) fail(at Pos, format string, args ...any) {
	p.failCode(syntaxError, at, format, args...)
}

func (p *parser) failCode(code string, at Pos, format string, args ...any) {
	if p.secret {
		format, args = "a connector's settings are written as WITH ('name' = 'value', …); this text is not shown, as it may be secret", nil
	}
	if p.err == nil {
		p.err = Codef(code, at, format, args...)
	}
	p.tok = token{}
}

// refuse reports that the construct at the current token is known but not supported. instead may be empty.
func (p *parser) refuse(what, instead string) {
	if instead != "" {
		instead = "; " + instead
	}
	p.failCode(notSupported, p.tok.pos, "%s%s%s", what, unsupportedSuffix, instead)
}

// unexpected fails at the current token, with the best reason that is known.
func (p *parser) unexpected(wanted string) {
	t := p.tok
	switch {
	case p.err != nil:
	case p.misspelt != nil:
		p.fail(p.misspelt.Pos, "%s", p.misspelt.Message)
	case t.kind == badToken:
		p.fail(t.pos, "%s", t.text)
	case t.key == "=>" && !p.full():
		p.refuse("a lambda", "")
	case t.kind == endToken:
		at := newLexer(p.lexer.text)
		at.skip(p.last.end) // the mark belongs after the last word, not on an empty line below it
		p.fail(at.at, "expected %s, but the text ends", wanted)
	case t.kind == signToken:
		p.fail(t.pos, "expected %s, found '%s'", wanted, t.text)
	case t.kind == wordToken:
		p.fail(t.pos, "expected %s, found %s%s", wanted, shown(t.text), DidYouMean(t.text, p.tried))
	default:
		p.fail(t.pos, "expected %s, found %s", wanted, shown(p.lexer.text[t.pos.Offset:t.end]))
	}
}

// written returns the text from a position to the last consumed token.
func (p *parser) written(from Pos) Written {
	if p.err != nil {
		return Written{}
	}
	return Written{from, p.lexer.text[from.Offset:p.last.end]}
}
