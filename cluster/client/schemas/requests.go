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

// escaped escapes any subject as one path segment.
func escaped(subject string) string { return strings.ReplaceAll(url.PathEscape(subject), ".", "%2E") }

// callSubject sends a request about a subject, whose name replaces the %s in path.
func callSubject[A any](ctx context.Context, c *Client, method, path, subject string, body any) (A, error) {
	if subject == "" || subject == "/" {
		var none A
		return none, schema.Refuse(schema.InvalidSubject, "%q is not a subject; a topic's are called <topic>-key and <topic>-value", subject)
	}
	return call[A](ctx, c, method, strings.Replace(path, "%s", escaped(subject), 1), body)
}

// send is about with a schema as the body. It rejects invalid UTF-8, which JSON encoding would alter.
func send[A any](ctx context.Context, c *Client, path, subject string, s schema.Schema) (A, error) {
	if !utf8.ValidString(s.Text) {
		var none A
		return none, schema.Refuse(schema.InvalidSchema, "the schema is not text in UTF-8; save it as that")
	}
	return callSubject[A](ctx, c, http.MethodPost, path, subject, s)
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

// Subjects returns the subjects that begin with a prefix, in order.
func (c *Client) Subjects(ctx context.Context, prefix string, w schema.Which) ([]string, error) {
	return call[[]string](ctx, c, http.MethodGet, "/subjects"+deleted(w)+"&subjectPrefix="+url.QueryEscape(prefix), nil)
}

// Versions returns the versions of all subjects that begin with a prefix, sorted by subject and number.
func (c *Client) Versions(ctx context.Context, prefix string, w schema.Which) ([]schema.Version, error) {
	all, err := call[[]schema.Version](ctx, c, http.MethodGet, "/schemas"+deleted(w)+"&subjectPrefix="+url.QueryEscape(prefix), nil)
	for i := range all {
		all[i], _ = typed(all[i], nil)
	}
	return all, err
}

// Version returns one version of a subject, by its number or as schema.Latest. Errors: schema.UnknownSubject,
// schema.UnknownVersion.
func (c *Client) Version(ctx context.Context, subject string, n schema.Number, w schema.Which) (schema.Version, error) {
	return typed(callSubject[schema.Version](ctx, c, http.MethodGet, "/subjects/%s/versions/"+numbered(n)+deleted(w), subject, nil))
}

// Schema returns the schema with an id. Error: schema.UnknownSchema.
func (c *Client) Schema(ctx context.Context, id schema.ID) (schema.Schema, error) {
	v, err := typed(call[schema.Version](ctx, c, http.MethodGet, fmt.Sprint("/schemas/ids/", id), nil))
	return v.Schema, err
}

// Find returns the version of a subject that is the same as s. Errors: schema.UnknownSubject, schema.UnknownSchema.
func (c *Client) Find(ctx context.Context, subject string, s schema.Schema) (schema.Version, error) {
	return typed(send[schema.Version](ctx, c, "/subjects/%s", subject, s))
}

// Register registers s as the next version of a subject, or returns the existing version that equals s. Errors:
// schema.Incompatible, schema.InvalidSchema, schema.NotPermitted.
func (c *Client) Register(ctx context.Context, subject string, s schema.Schema) (schema.Version, error) {
	v, err := typed(send[schema.Version](ctx, c, "/subjects/%s/versions", subject, s))
	if err == nil && (v.Number == 0 || v.Subject == "") { // other registries return only the id
		return c.Find(ctx, subject, s)
	}
	return v, err
}

// Check returns the reasons why s is incompatible with version n of a subject, or, with n = 0, why it would be rejected as the
// next version. It returns none if s is compatible.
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

// DeleteSubject soft-deletes all versions of a subject or, with forGood, permanently deletes the soft-deleted ones, and returns
// their numbers. Errors: schema.UnknownSubject, schema.SubjectSoftDeleted, schema.SubjectNotSoftDeleted, schema.StillReferenced.
func (c *Client) DeleteSubject(ctx context.Context, subject string, forGood bool) ([]schema.Number, error) {
	path := "/subjects/%s" + fmt.Sprint("?permanent=", forGood)
	return callSubject[[]schema.Number](ctx, c, http.MethodDelete, path, subject, nil)
}

// DeleteVersion is DeleteSubject for one version.
func (c *Client) DeleteVersion(ctx context.Context, subject string, n schema.Number, forGood bool) (schema.Number, error) {
	path := "/subjects/%s/versions/" + numbered(n) + fmt.Sprint("?permanent=", forGood)
	return callSubject[schema.Number](ctx, c, http.MethodDelete, path, subject, nil)
}

type settings struct {
	Level schema.Level `json:"compatibilityLevel,omitempty"`
	To    schema.Level `json:"compatibility,omitempty"`
	Mode  schema.Mode  `json:"mode,omitempty"`
}

func (c *Client) setting(ctx context.Context, method, path, subject string, body any) (settings, error) {
	if subject == schema.Global {
		return call[settings](ctx, c, method, path, body)
	}
	return callSubject[settings](ctx, c, method, path+"/%s?defaultToGlobal=true", subject, body)
}

// Level returns the compatibility level in effect for a subject, or with schema.Global the level of subjects that have none of
// their own.
func (c *Client) Level(ctx context.Context, subject string) (schema.Level, error) {
	s, err := c.setting(ctx, http.MethodGet, "/config", subject, nil)
	return s.Level, err
}

// SetLevel sets the compatibility level of a subject, or with schema.Global the default. An empty level removes the setting.
// Error: schema.InvalidLevel.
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

// Adopt lets Millstream's registry write to a _schemas topic that another registry has written. The other registry must have
// stopped.
func (c *Client) Adopt(ctx context.Context) error {
	_, err := call[struct{}](ctx, c, http.MethodPost, "/schemas/adopt", nil)
	return err
}
