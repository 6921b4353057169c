package syntax

import "time"

// windowTable takes RisingWave's HOP(t, time, advance, size), Flink's HOP(TABLE t, DESCRIPTOR(time), advance, size), or the like.
func (p *parser) windowTable() *WindowTable {
	if p.tok.key == "CUMULATE" {
		p.refuse("CUMULATE", "there are TUMBLE, HOP and SESSION")
	}
	w := &WindowTable{Pos: p.tok.pos, Kind: p.tok.key}
	p.advance()
	defer p.close(p.open("("))
	p.acceptBoth("DATA", "=>")
	if p.peek().key != "," {
		p.accept("TABLE")
	}
	w.Input = p.fromOperand()
	if w.Kind == "SESSION" && p.acceptBoth("PARTITION", "BY") {
		w.PartitionBy = p.sessionKeys()
	}
	p.expect(",")
	p.acceptBoth("TIMECOL", "=>")
	w.Time = p.timeColumn()
	if w.Kind == "HOP" {
		w.Advance = p.windowLength("SLIDE")
	}
	if w.Kind == "SESSION" {
		w.Size = p.windowLength("GAP")
		return w
	}
	w.Size = p.windowLength("SIZE")
	if p.accept(",") {
		p.acceptBoth("OFFSET", "=>")
		w.Offset = p.signedDuration()
	}
	if w.Advance > w.Size {
		p.failCode(invalidValue, w.Pos, "the window advances by more than its size; write HOP(table, time, advance, size)")
	}
	return w
}

// sessionKeys takes the list of PARTITION BY. Without parentheses, it ends before the time column and the gap.
func (p *parser) sessionKeys() []Expr {
	if p.tok.key == "(" {
		return p.expressionsInParentheses()
	}
	keys := []Expr{p.expression()}
	for p.ahead(2).key == "," && p.ahead(3).isName() && p.ahead(3).key != "INTERVAL" && p.accept(",") {
		keys = append(keys, p.expression())
	}
	return keys
}

func (p *parser) timeColumn() Name {
	if p.acceptBoth("DESCRIPTOR", "(") {
		defer p.close(p.last)
	}
	name := p.anyName("the name of the time column")
	if p.accept(".") { // there is only one table
		return p.anyName("the name of the time column")
	}
	return name
}

// windowLength takes a comma and the argument that has this name in Flink.
func (p *parser) windowLength(name string) time.Duration {
	p.expect(",")
	p.acceptBoth(name, "=>")
	return p.positiveDuration()
}

func (p *parser) positiveDuration() time.Duration {
	at := p.tok.pos
	d := p.signedDuration()
	if d <= 0 {
		p.failCode(invalidValue, at, "this duration must be at least 1 MILLISECOND")
	}
	return d
}

func (p *parser) signedDuration() time.Duration {
	p.accept("INTERVAL")
	ms := p.interval()
	p.acceptBoth("::", "INTERVAL")
	return time.Duration(ms) * time.Millisecond
}

// sessionWindow takes ksqlDB's SESSION (gap [, RETENTION d] [, GRACE PERIOD d]).
func (p *parser) sessionWindow(at Pos) *Window {
	p.advance()
	defer p.close(p.open("("))
	w := &Window{Pos: at, Session: true, Size: p.positiveDuration()}
	for p.accept(",") {
		t, part := p.tok, &w.Retention
		if p.expect("GRACE", "RETENTION") == "GRACE" {
			p.expect("PERIOD")
			part = &w.Grace
		}
		if *part != nil {
			p.fail(t.pos, "the window has %s twice; write it once", t.key)
		}
		*part = new(p.duration())
	}
	return w
}
