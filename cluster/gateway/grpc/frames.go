package grpc

import "encoding/binary"

// HTTP/2 (RFC 9113, sections 3.4, 4.1, 6 and 7), as far as the gateway follows it.
const (
	prefaceBytes     = 24
	frameHeaderBytes = 9

	frameData         = 0x0
	frameHeaders      = 0x1
	frameReset        = 0x3
	frameWindowUpdate = 0x8

	flagEndStream = 0x1
	flagPadded    = 0x8

	codeRefusedStream = 0x7
)

// prefixBytes is the size of what precedes each gRPC message: a flag, and the length.
const prefixBytes = 5

// frame is the header of an HTTP/2 frame.
type frame struct {
	length      int
	kind, flags byte
	stream      uint32
}

func parseFrame(h *[frameHeaderBytes]byte) frame {
	const reservedBit = 1 << 31
	length := int(h[0])<<16 | int(h[1])<<8 | int(h[2])
	return frame{length: length, kind: h[3], flags: h[4], stream: binary.BigEndian.Uint32(h[5:]) &^ reservedBit}
}

// endsStream reports whether the sender has nothing more for the stream.
func (f frame) endsStream() bool {
	return (f.kind == frameData || f.kind == frameHeaders) && f.flags&flagEndStream != 0
}

// frameScanner finds the frames in one direction of a connection, however its bytes are divided. It validates nothing: gRPC does.
type frameScanner struct {
	header  [frameHeaderBytes]byte
	have    int // bytes of header
	frame   frame
	left    int // bytes of the frame's payload that are still to come
	padding int
}

// scan calls visit for each piece of a payload in b, without the padding of DATA. Each frame has exactly one last piece, which may be
// empty. The pieces alias b.
func (s *frameScanner) scan(b []byte, visit func(f frame, piece []byte, last bool)) {
	for len(b) > 0 {
		if s.left == 0 {
			n := copy(s.header[s.have:], b)
			if b, s.have = b[n:], s.have+n; s.have < frameHeaderBytes {
				return
			}
			s.frame = parseFrame(&s.header)
			s.have, s.left, s.padding = 0, s.frame.length, 0
		}
		padded := s.frame.kind == frameData && s.frame.flags&flagPadded != 0
		if padded && s.left == s.frame.length && min(s.left, len(b)) > 0 {
			s.padding, b, s.left = int(b[0]), b[1:], s.left-1
		}
		n := min(len(b), s.left)
		piece := b[:max(0, min(n, s.left-s.padding))]
		b, s.left = b[n:], s.left-n
		visit(s.frame, piece, s.left == 0)
	}
}

// messageScanner finds the gRPC messages in the DATA of one direction of a stream.
type messageScanner struct {
	prefix [prefixBytes]byte
	have   int   // bytes of prefix
	left   int64 // bytes of the message that are still to come
}

// scan appends the lengths of the messages that begin in b to begun, unless that is nil, and returns how many messages end in b.
func (s *messageScanner) scan(b []byte, begun *[]int64) (ended int) {
	for len(b) > 0 {
		if s.left == 0 {
			n := copy(s.prefix[s.have:], b)
			if b, s.have = b[n:], s.have+n; s.have < prefixBytes {
				break
			}
			s.have, s.left = 0, int64(binary.BigEndian.Uint32(s.prefix[1:]))
			if begun != nil {
				*begun = append(*begun, s.left)
			}
		}
		n := min(int64(len(b)), s.left)
		if b, s.left = b[n:], s.left-n; s.left == 0 {
			ended++
		}
	}
	return ended
}
