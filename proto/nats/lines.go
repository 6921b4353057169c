package nats

import "strconv"

// The server's fixed protocol lines.
const (
	LineEnd = "\r\n"
	OK      = "+OK\r\n"
	Ping    = "PING\r\n"
	Pong    = "PONG\r\n"
)

// Refusal is the text of an -ERR. Clients compare these texts, so they are nats-server's.
type Refusal string

// The errors that close a connection.
const (
	ErrUnknownOperation        Refusal = "Unknown Protocol Operation"
	ErrLongLine                Refusal = "maximum control line exceeded"
	ErrLargePayload            Refusal = "Maximum Payload Violation"
	ErrProtocol                Refusal = "invalid client protocol"
	ErrNoRespondersNeedHeaders Refusal = "no responders requires headers support"
	ErrNoHeaders               Refusal = "message headers not supported"
	ErrManyConnections         Refusal = "maximum connections exceeded"
	ErrNoConnect               Refusal = "Authentication Timeout"
	ErrStale                   Refusal = "Stale Connection"
	ErrPlainText               Refusal = "Secure Connection - TLS Required"
	ErrAuthorization           Refusal = "Authorization Violation"
	ErrLoginOver               Refusal = "User Authentication Expired"
)

// The errors after which a connection stays open.
const (
	ErrFilter            Refusal = "Invalid Subject"
	ErrPublishSubject    Refusal = "Invalid Publish Subject"
	ErrManySubscriptions Refusal = "maximum subscriptions exceeded"
)

// ReservedReply returns the error for a publish whose reply subject only the server may use. The connection stays open.
func ReservedReply(reply []byte) Refusal {
	return Refusal("Permissions Violation for Publish with Reply of " + strconv.Quote(string(reply)))
}

// DeniedPublish returns the error for a publish that no ACL allows. The connection stays open.
func DeniedPublish(subject []byte) Refusal {
	return Refusal("Permissions Violation for Publish to " + strconv.Quote(string(subject)))
}

// DeniedSubscription returns the error that rejects or ends a subscription that no ACL allows. The connection stays open.
func DeniedSubscription(filter, queue string) Refusal {
	text := "Permissions Violation for Subscription to " + strconv.Quote(filter)
	if queue != "" {
		text += " using queue " + strconv.Quote(queue)
	}
	return Refusal(text)
}

// Error implements error.
func (r Refusal) Error() string { return string(r) }

// AppendError appends the line -ERR.
func AppendError(dst []byte, r Refusal) []byte {
	return append(append(append(dst, "-ERR '"...), r...), "'"+LineEnd...)
}

// AppendMessageLine appends the line that announces m to the subscription id: HMSG if it has headers, otherwise MSG. Header,
// payload and LineEnd have to follow.
func AppendMessageLine(dst []byte, id string, m *Message) []byte {
	if len(m.Header) > 0 {
		dst = append(dst, 'H')
	}
	dst = append(append(append(dst, "MSG "...), m.Subject...), ' ')
	dst = append(append(dst, id...), ' ')
	if len(m.Reply) > 0 {
		dst = append(append(dst, m.Reply...), ' ')
	}
	if len(m.Header) > 0 {
		dst = append(strconv.AppendInt(dst, int64(len(m.Header)), 10), ' ')
	}
	return append(strconv.AppendInt(dst, int64(len(m.Header)+len(m.Payload)), 10), LineEnd...)
}
