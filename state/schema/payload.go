package schema

// Transcoder is a Parsed that turns values between JSON and payloads: what stands behind the id of the schema in a record of
// Confluent's serializers. Those of languages.All are. It is safe for concurrent use. Its errors may quote the value, so they are
// for who sent it or may read it, and for no log.
type Transcoder interface {
	// AppendPayload appends the payload of a value that is given as JSON.
	AppendPayload(dst, text []byte) ([]byte, error)

	// PayloadJSON returns the value of a payload as JSON, which may be a part of the payload.
	PayloadJSON(payload []byte) ([]byte, error)
}
