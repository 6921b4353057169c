package nats

import "bytes"

// The size limits that clients may rely on, in bytes. They are nats-server's.
const (
	// MaxLineBytes bounds the arguments of an operation.
	MaxLineBytes = 4096
	// MaxPayloadBytes bounds header and payload of a publish together.
	MaxPayloadBytes = 1 << 20
	// MaxOperationBytes is the most that Parse needs to see at one time.
	MaxOperationBytes = maxWholeLine + MaxPayloadBytes + len(LineEnd)

	maxWholeLine = len("CONNECT ") + MaxLineBytes + len(LineEnd)
)

// Verb says what a client does.
type Verb uint8

// The verbs. VerbPublish stands for PUB and HPUB.
const (
	VerbConnect Verb = iota + 1
	VerbPing
	VerbPong
	VerbSubscribe
	VerbUnsubscribe
	VerbPublish
)

// Operation is one protocol operation of a client. Its bytes alias the parsed input, and have no spare capacity.
type Operation struct {
	Verb Verb
	// Message is that of a publish. A subscription has its filter in Subject.
	Message
	Queue   []byte // of a subscription; nil: it is in no group
	ID      []byte // the client's name of a subscription
	After   int64  // a subscription ends after so many messages in total; 0: at once
	Options []byte // of CONNECT, for ParseConnect. They may hold passwords.
}

// Parse reads the first operation of b into op, and returns its size in bytes. If b has only part of it, whole is false, and size
// is the least that b must have for the next try. An error is a Refusal, after which nothing more can be read.
func Parse(b []byte, op *Operation) (size int, whole bool, err error) {
	line, rest, ok := cutLine(b[:min(len(b), maxWholeLine)])
	if !ok {
		if len(b) >= maxWholeLine {
			return 0, false, ErrLongLine
		}
		return len(b) + 1, false, nil
	}
	size = min(len(b), maxWholeLine) - len(rest)
	*op = Operation{}
	verb, line := cutWord(line)
	switch {
	case isVerb(verb, "PUB"):
		return parsePublish(b, size, line, false, op)
	case isVerb(verb, "HPUB"):
		return parsePublish(b, size, line, true, op)
	case isVerb(verb, "SUB"):
		ok = parseSubscribe(line, op)
	case isVerb(verb, "UNSUB"):
		ok = parseUnsubscribe(line, op)
	case isVerb(verb, "PING"):
		op.Verb = VerbPing
	case isVerb(verb, "PONG"):
		op.Verb = VerbPong
	case len(verb) >= len("CONNECT") && isVerb(verb[:len("CONNECT")], "CONNECT"): // some clients leave out the space
		end := len(verb) + len(line)
		op.Verb, op.Options = VerbConnect, b[len("CONNECT"):end:end]
	default:
		ok = false
	}
	if !ok {
		return 0, false, ErrUnknownOperation
	}
	return size, true, nil
}

// parsePublish reads "subject [reply] [header size] size", and what follows at b[from].
func parsePublish(b []byte, from int, line []byte, headed bool, op *Operation) (size int, whole bool, err error) {
	var words [4][]byte
	count, sizes := split(line, words[:]), 1
	if headed {
		sizes = 2
	}
	if count != sizes+1 && count != sizes+2 {
		return 0, false, ErrUnknownOperation
	}
	total, ok := parseCount(words[count-1])
	var header int64
	if ok && headed {
		header, ok = parseCount(words[count-2])
	}
	switch {
	case !ok || header > total:
		return 0, false, ErrUnknownOperation
	case total > MaxPayloadBytes:
		return 0, false, ErrLargePayload
	}
	body, end := from+int(header), from+int(total)
	size = end + len(LineEnd)
	if len(b) < size {
		return size, false, nil
	}
	if b[end] != '\r' || b[end+1] != '\n' {
		return 0, false, ErrUnknownOperation
	}
	op.Verb, op.Subject, op.Payload = VerbPublish, words[0], b[body:end:end]
	if count == sizes+2 {
		op.Reply = words[1]
	}
	if header > 0 {
		op.Header = b[from:body:body]
	}
	return size, true, nil
}

// parseSubscribe reads "filter [queue] id".
func parseSubscribe(line []byte, op *Operation) bool {
	var words [3][]byte
	count := split(line, words[:])
	if count != 2 && count != 3 {
		return false
	}
	op.Verb, op.Subject, op.ID = VerbSubscribe, words[0], words[count-1]
	if count == 3 {
		op.Queue = words[1]
	}
	return true
}

// parseUnsubscribe reads "id [count]". As in nats-server, an invalid count means at once.
func parseUnsubscribe(line []byte, op *Operation) bool {
	var words [2][]byte
	count := split(line, words[:])
	op.Verb, op.ID = VerbUnsubscribe, words[0]
	op.After, _ = parseCount(words[1])
	return count == 1 || count == 2
}

// split puts the words of a line into words, and counts them; it stops at one too many.
func split(line []byte, words [][]byte) (count int) {
	for ; ; count++ {
		for len(line) > 0 && separates(line[0]) {
			line = line[1:]
		}
		if len(line) == 0 {
			return count
		}
		if count == len(words) {
			return count + 1
		}
		words[count], line = cutWord(line)
	}
}

func cutWord(line []byte) (word, rest []byte) {
	for i, c := range line {
		if c <= ' ' && separates(c) {
			return line[:i:i], line[i:]
		}
	}
	return line[:len(line):len(line)], nil
}

// separates treats CR as a blank, so that no word contains one that could end a line for its receiver.
func separates(c byte) bool { return spaceOrTab(c) || c == '\r' }

func isVerb(word []byte, verb string) bool {
	return len(word) == len(verb) && (string(word) == verb || bytes.EqualFold(word, []byte(verb)))
}
