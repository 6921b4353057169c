package nats

import "encoding/json"

// Info is a server's description of itself. It is sent first, and again when other servers join or leave.
type Info struct {
	ServerID    string   `json:"server_id"`
	ServerName  string   `json:"server_name"`
	Version     string   `json:"version"`
	Protocol    int      `json:"proto"`
	Go          string   `json:"go"`
	Host        string   `json:"host"`
	Port        int      `json:"port"`
	Headers     bool     `json:"headers"`
	MaxPayload  int      `json:"max_payload"`
	JetStream   bool     `json:"jetstream,omitempty"`
	APILevel    int      `json:"api_lvl,omitempty"`
	ClientID    uint64   `json:"client_id"`
	ClientIP    string   `json:"client_ip,omitempty"`
	Cluster     string   `json:"cluster,omitempty"`
	ConnectURLs []string `json:"connect_urls,omitempty"`

	AuthRequired bool `json:"auth_required,omitempty"`
	TLSRequired  bool `json:"tls_required,omitempty"` // the handshake follows this line
	TLSVerify    bool `json:"tls_verify,omitempty"`   // a client certificate is required
}

// AppendInfo appends the line INFO.
func AppendInfo(dst []byte, info *Info) []byte {
	text, _ := json.Marshal(info) // strings, numbers and booleans cannot fail
	return append(append(append(dst, "INFO "...), text...), LineEnd...)
}

// Connect is the options of a client's CONNECT. Its credentials are in a separate type, so that they go no further than
// authentication.
type Connect struct {
	Name         string `json:"name"`
	Protocol     int    `json:"protocol"`      // 1: it accepts INFO at any time
	Verbose      bool   `json:"verbose"`       // operations are answered with +OK
	Pedantic     bool   `json:"pedantic"`      // it gets an error for a publish to an invalid subject
	Echo         bool   `json:"echo"`          // its subscriptions get what it publishes
	Headers      bool   `json:"headers"`       // it supports headers
	NoResponders bool   `json:"no_responders"` // a request without a subscriber gets status 503
}

// DefaultConnect returns the defaults for options that a client omits.
func DefaultConnect() Connect { return Connect{Verbose: true, Pedantic: true, Echo: true} }

// ParseConnect reads Operation.Options. An error is a Refusal, and quotes nothing.
func ParseConnect(options []byte) (Connect, error) {
	c := DefaultConnect()
	switch {
	case json.Unmarshal(options, &c) != nil:
		return Connect{}, ErrUnknownOperation
	case c.Protocol < 0 || c.Protocol > 1:
		return Connect{}, ErrProtocol
	case c.NoResponders && !c.Headers:
		return Connect{}, ErrNoRespondersNeedHeaders
	}
	return c, nil
}
