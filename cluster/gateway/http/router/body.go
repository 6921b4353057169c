package router

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/fault"
)

// MaxBodyBytes bounds one body.
const MaxBodyBytes = 16 << 20

// BodyPatience is how long the next 4 KiB of a body may take to arrive. Throttling does not count.
const BodyPatience = 10 * time.Second

// Bytes reads the body unchanged, whatever its Content-Type. Errors: fault.RecordListTooLarge, fault.ThrottlingQuotaExceeded,
// fault.RequestTimedOut, fault.InvalidRequest.
func (c *Call) Bytes() ([]byte, error) {
	if coding := c.Header.Get("Content-Encoding"); coding != "" && coding != "identity" {
		return nil, fault.New(fault.InvalidRequest, "the body has the encoding %.20q", coding).WithHint("send it as it is")
	}
	b, err := io.ReadAll(meteredBody{c})
	if err != nil && fault.CodeOf(err) == fault.Unknown {
		err = fault.New(fault.InvalidRequest, "the body has not arrived: %v", err).WithHint("send less at a time")
	}
	return b, err
}

// Decode reads a JSON body, and rejects keys that into does not have. An empty body is {}. like is an example for the error
// message.
func (c *Call) Decode(into any, like string) error { return c.decode(into, like, true) }

// DecodeLoosely is Decode for a format that another project defines: it ignores unknown keys.
func (c *Call) DecodeLoosely(into any, like string) error { return c.decode(into, like, false) }

func (c *Call) decode(into any, like string, strict bool) error {
	b, err := c.Bytes()
	b = bytes.TrimSpace(bytes.TrimPrefix(b, []byte("\ufeff")))
	if err != nil || len(b) == 0 {
		return err
	}
	if err := Unmarshal(b, into, strict); err != nil {
		return fault.New(fault.InvalidRequest, "the body cannot be read: %v", err).WithHint("send one like %s", like)
	}
	return nil
}

// Unmarshal reads one JSON value. Its errors name no Go types. strict rejects unknown keys.
func Unmarshal(b []byte, into any, strict bool) error {
	if !utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0 {
		return errors.New("it is not text in UTF-8")
	}
	d := json.NewDecoder(bytes.NewReader(b))
	if strict {
		d.DisallowUnknownFields()
	}
	err := d.Decode(into)
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if e.Field == "" {
			return fmt.Errorf("it cannot be this %.40s", e.Value)
		}
		return fmt.Errorf("%.100s cannot be this %.40s", e.Field, e.Value)
	}
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF):
		return errors.New("it ends before its JSON does")
	case err != nil:
		return fmt.Errorf("%.200s", strings.TrimPrefix(err.Error(), "json: "))
	case len(bytes.TrimSpace(b[d.InputOffset():])) > 0:
		return errors.New("it has more data after its JSON")
	}
	return nil
}

// meteredBody reads a body, and counts it against its size limit, the memory budget and the quota.
type meteredBody struct{ c *Call }

// Read implements io.Reader.
func (r meteredBody) Read(b []byte) (n int, err error) {
	c := r.c
	n, err = c.ReadBody(b, MaxBodyBytes)
	if c.produces {
		c.Count(Produce, n)
	}
	if errors.Is(err, ErrTooLarge) {
		err = fault.New(fault.RecordListTooLarge, "the body has more than %d bytes", MaxBodyBytes).WithHint("send less at a time")
	}
	return n, err
}
