package redis

import (
	"errors"
	"net"
	"strconv"
)

// Bounds of the replies to one pipeline.
const (
	maxReplyBytes = 512 << 20
	maxLineBytes  = 64 << 10
	maxDepth      = 16
	slotBytes     = 16 // what an element of an array takes in memory
)

var errEndless = errors.New("the reply is larger than 512 MiB or nested without end: if this is Redis, try a smaller batch.size")

// boundedConn validates replies before the client reads them, since the client trusts every length and any depth of nesting.
type boundedConn struct {
	net.Conn
	total int    // bytes that the replies have declared
	line  []byte // the start of the current line
	skip  int    // the rest of a bulk string
	open  []int  // for each array that is not complete, the elements that have not begun
}

func (g *boundedConn) Read(p []byte) (int, error) {
	n, err := g.Conn.Read(p)
	if !g.scan(p[:n]) {
		return 0, errEndless
	}
	return n, err
}

func (g *boundedConn) scan(b []byte) bool {
	for len(b) > 0 {
		if g.skip > 0 {
			n := min(g.skip, len(b))
			g.skip, b = g.skip-n, b[n:]
			continue
		}
		g.line = append(g.line, b[0])
		if len(g.line) > maxLineBytes || b[0] == '\n' && !g.element() {
			return false
		}
		b = b[1:]
	}
	return true
}

// element handles the line that starts an element.
func (g *boundedConn) element() bool {
	line := g.line
	g.line, g.total = g.line[:0], g.total+len(line)
	if len(g.open) > 0 {
		g.open[len(g.open)-1]--
	}
	if kind := line[0]; len(line) > 3 && (kind == '$' || kind == '*') {
		n, err := strconv.Atoi(string(line[1 : len(line)-2]))
		switch {
		case err != nil || n > maxReplyBytes/slotBytes && kind == '*' || n > maxReplyBytes:
			return false
		case kind == '$' && n >= 0:
			g.skip, g.total = n+2, g.total+n
		case kind == '*' && n > 0:
			g.open, g.total = append(g.open, n), g.total+n*slotBytes
		}
	}
	for len(g.open) > 0 && g.open[len(g.open)-1] == 0 {
		g.open = g.open[:len(g.open)-1]
	}
	return g.total <= maxReplyBytes && len(g.open) <= maxDepth
}
