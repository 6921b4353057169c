package router

import (
	"context"
	"mime"
	"net/http"
	"strconv"
)

// Download is Stream for a file of a known size, which a browser saves and never renders. If the route fails before it has sent all
// bytes, the client gets a truncated response.
func (c *Call) Download(name string, size int64) (*StreamWriter, error) {
	s, err := c.newStream()
	if err != nil {
		return nil, err
	}
	s.file = true
	h := c.Writer.Header()
	h.Set("Content-Length", strconv.FormatInt(size, 10))
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	h.Set("X-Content-Type-Options", "nosniff")
	if err = s.Begin("application/octet-stream", nil); err == nil && c.Method == http.MethodHead {
		err = context.Canceled
	}
	return s.StreamWriter, err
}
