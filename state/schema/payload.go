package schema

// Transcoder is a Parsed that converts values between JSON and payloads. A payload is what follows the schema ID in a record from
// Confluent's serializers. The schemas of all languages in languages.All implement it. It is safe for concurrent use. Its errors
// may quote the value, so return them only to a caller who sent it or may read it, and never log them.
type Transcoder interface {
	// AppendPayload appends the payload of a value that is given as JSON.
	AppendPayload(dst, text []byte) ([]byte, error)

	// PayloadJSON returns the value of a payload as JSON. The result may alias the payload.
	PayloadJSON(payload []byte) ([]byte, error)
}
