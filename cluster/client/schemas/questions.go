package schemas

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/state/schema"
)

// escaped is a subject as one part of a path, whatever it has in it.
func escaped(subject string) string { return strings.ReplaceAll(url.PathEscape(subject), ".", "%2E") }

// about asks about a subject, whose name stands for the %s of a path.
func about[A any](ctx context.Context, c *Client, method, path, subject string, body any) (A, error) {
	if subject == "" || subject == "/" {
		var none A
		return none, schema.Refuse(schema.InvalidSubject, "%q is no subject; a topic's are called <topic>-key and <topic>-value", subject)
	}
	return ask[A](ctx, c, method, strings.Replace(path, "%s", escaped(subject), 1), body)
}

// send is about with a schema. JSON would change bytes that are no text.
func send[A any](ctx context.Context, c *Client, path, subject string, s schema.Schema) (A, error) {
	if !utf8.ValidString(s.Text) {
		var none A
		return none, schema.Refuse(schema.InvalidSchema, "the schema is not text in UTF-8; save it as that")
	}
	return about[A](ctx, c, http.MethodPost, path, subject, s)
}

func numbered(n schema.Number) string {
	if n == schema.Latest {
		return "latest"
	}
	return fmt.Sprint(n)
}

func deleted(w schema.Which) string {
	return fmt.Sprintf("?deleted=%t&deletedOnly=%t", w != schema.NotDeleted, w == schema.OnlyDeleted)
}

func typed(v schema.Version, err error) (schema.Version, error) {
	v.Type = cmp.Or(v.Type, schema.Avro)
	return v, err
}

// Subjects returns those that begin with a prefix, in order.
func (c *Client) Subjects(ctx context.Context, prefix string, w schema.Which) ([]string, error) {
	return ask[[]string](ctx, c, http.MethodGet, "/subjects"+deleted(w)+"&subjectPrefix="+url.QueryEscape(prefix), nil)
}

// Versions returns those of all subjects that begin with a prefix, by subject and number.
func (c *Client) Versions(ctx context.Context, prefix string, w schema.Which) ([]schema.Version, error) {
	all, err := ask[[]schema.Version](ctx, c, http.MethodGet, "/schemas"+deleted(w)+"&subjectPrefix="+url.QueryEscape(prefix), nil)
	for i := range all {
		all[i], _ = typed(all[i], nil)
	}
	return all, err
}

// Version returns one of a subject, by its number or as schema.Latest. Errors: schema.UnknownSubject, schema.UnknownVersion.
func (c *Client) Version(ctx context.Context, subject string, n schema.Number, w schema.Which) (schema.Version, error) {
	return typed(about[schema.Version](ctx, c, http.MethodGet, "/subjects/%s/versions/"+numbered(n)+deleted(w), subject, nil))
}

// Schema returns that of an id. Error: schema.UnknownSchema.
func (c *Client) Schema(ctx context.Context, id schema.ID) (schema.Schema, error) {
	v, err := typed(ask[schema.Version](ctx, c, http.MethodGet, fmt.Sprint("/schemas/ids/", id), nil))
	return v.Schema, err
}

// Find returns the version of a subject that is the same as s. Errors: schema.UnknownSubject, schema.UnknownSchema.
func (c *Client) Find(ctx context.Context, subject string, s schema.Schema) (schema.Version, error) {
	return typed(send[schema.Version](ctx, c, "/subjects/%s", subject, s))
}

// Register makes s the next version of a subject, or returns the one that it is already. Errors: schema.Incompatible,
// schema.InvalidSchema, schema.NotPermitted.
func (c *Client) Register(ctx context.Context, subject string, s schema.Schema) (schema.Version, error) {
	v, err := typed(send[schema.Version](ctx, c, "/subjects/%s/versions", subject, s))
	if err == nil && (v.Number == 0 || v.Subject == "") { // other registries tell only the id
		return c.Find(ctx, subject, s)
	}
	return v, err
}

// Check tells why s would not be taken behind a version of a subject, or with n = 0 as its next; nothing if it would.
func (c *Client) Check(ctx context.Context, subject string, n schema.Number, s schema.Schema) ([]string, error) {
	path := "/compatibility/subjects/%s/versions"
	if n != 0 {
		path += "/" + numbered(n)
	}
	a, err := send[struct {
		Compatible bool `json:"is_compatible"`
		Messages   []string
	}](ctx, c, path+"?verbose=true", subject, s)
	switch {
	case err != nil || a.Compatible:
		return nil, err
	case len(a.Messages) == 0:
		return []string{"the registry does not say why"}, nil
	}
	return a.Messages, nil
}

// DeleteSubject soft-deletes all its versions, or removes them for good once they are, and returns their numbers. Errors:
// schema.UnknownSubject, schema.SubjectSoftDeleted, schema.SubjectNotSoftDeleted, schema.StillReferenced.
func (c *Client) DeleteSubject(ctx context.Context, subject string, forGood bool) ([]schema.Number, error) {
	path := "/subjects/%s" + fmt.Sprint("?permanent=", forGood)
	return about[[]schema.Number](ctx, c, http.MethodDelete, path, subject, nil)
}

// DeleteVersion is DeleteSubject for one version.
func (c *Client) DeleteVersion(ctx context.Context, subject string, n schema.Number, forGood bool) (schema.Number, error) {
	path := "/subjects/%s/versions/" + numbered(n) + fmt.Sprint("?permanent=", forGood)
	return about[schema.Number](ctx, c, http.MethodDelete, path, subject, nil)
}

type settings struct {
	Level schema.Level `json:"compatibilityLevel,omitempty"`
	To    schema.Level `json:"compatibility,omitempty"`
	Mode  schema.Mode  `json:"mode,omitempty"`
}

func (c *Client) setting(ctx context.Context, method, path, subject string, body any) (settings, error) {
	if subject == schema.Global {
		return ask[settings](ctx, c, method, path, body)
	}
	return about[settings](ctx, c, method, path+"/%s?defaultToGlobal=true", subject, body)
}

// Level returns the one that holds for a subject, or with schema.Global for those that have none of their own.
func (c *Client) Level(ctx context.Context, subject string) (schema.Level, error) {
	s, err := c.setting(ctx, http.MethodGet, "/config", subject, nil)
	return s.Level, err
}

// SetLevel sets that of a subject, or with schema.Global that of all others. An empty one takes it away. Error: schema.InvalidLevel.
func (c *Client) SetLevel(ctx context.Context, subject string, to schema.Level) error {
	return c.set(ctx, "/config", subject, settings{To: to})
}

// Mode is Level for the mode.
func (c *Client) Mode(ctx context.Context, subject string) (schema.Mode, error) {
	s, err := c.setting(ctx, http.MethodGet, "/mode", subject, nil)
	return s.Mode, err
}

// SetMode is SetLevel for the mode. Errors: schema.InvalidMode, schema.NotPermitted.
func (c *Client) SetMode(ctx context.Context, subject string, to schema.Mode) error {
	return c.set(ctx, "/mode", subject, settings{Mode: to})
}

func (c *Client) set(ctx context.Context, path, subject string, to settings) error {
	if to != (settings{}) {
		_, err := c.setting(ctx, http.MethodPut, path, subject, to)
		return err
	}
	_, err := c.setting(ctx, http.MethodDelete, path, subject, nil)
	if schema.CodeOf(err) == schema.UnknownSubject { // it had none
		return nil
	}
	return err
}

// Adopt lets Millstream's registry write to a topic _schemas that another one has written. That one must have stopped.
func (c *Client) Adopt(ctx context.Context) error {
	_, err := ask[struct{}](ctx, c, http.MethodPost, "/schemas/adopt", nil)
	return err
}
