package calls

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// maxDecodedBytes bounds the JSON of a message, which can be much longer than its payload.
const maxDecodedBytes = 4 * mailbox.ExcerptBytes

// registryTime bounds the wait for schemas, so that an actor is also described while the registry is unavailable.
const registryTime = 3 * time.Second

var errCut = errors.New("only its beginning is at hand; `millstream consume --decode` shows the whole of an input record")

// decodeMessages gives each message that has a registered schema its JSON as Text, and its bytes as Base64. A note says why the first
// one that cannot be decoded is left as it is.
func (c Session) decodeMessages(ctx context.Context, d *call.Description) {
	if c.s.c.Decoder == nil {
		return
	}
	var messages []*call.Excerpt
	if f := cmp.Or(d.Blocked, d.Retrying); f != nil {
		messages = append(messages, &f.Message)
	}
	for _, list := range [][]call.Excerpt{d.WaitingMessages, d.RecentMessages} {
		for i := range list {
			messages = append(messages, &list[i])
		}
	}
	ctx, cancel := context.WithTimeout(ctx, registryTime)
	defer cancel()
	decode, hasNote := c.s.c.Decoder(ctx, c.who, c.acls), false
	for _, m := range messages {
		err := decodeMessage(m, decode)
		mayBeNumber := m.Bytes == 8 // a large int64 begins like a schema id
		if err != nil && !mayBeNumber && !hasNote {
			d.Notes, hasNote = append(d.Notes, fmt.Sprintf("the message at offset %d is not decoded: %v", m.Offset, err)), true
		}
	}
}

func decodeMessage(m *call.Excerpt, decode func([]byte) ([]byte, error)) error {
	payload := m.Base64
	if payload == nil {
		payload = []byte(m.Text)
	}
	// This is convert.HasSchemaID, whose package a job does not link.
	if hasSchemaID := len(payload) >= 5 && payload[0] == 0 && int32(binary.BigEndian.Uint32(payload[1:])) > 0; !hasSchemaID {
		return nil
	}
	m.Text, m.Base64 = "", payload
	if m.Truncated {
		return errCut
	}
	text, err := decode(payload)
	if err != nil {
		return err
	}
	if m.Text = string(text); len(text) > maxDecodedBytes {
		m.Text, m.Truncated = strings.ToValidUTF8(m.Text[:maxDecodedBytes], ""), true
	}
	return nil
}
