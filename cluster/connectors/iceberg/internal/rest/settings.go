package rest

import (
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/connectors/web"
	"github.com/millstream-io/millstream/topology/connect"
)

// After keyPrefix, a setting has the name that a catalog's configuration gives it.
const (
	keyPrefix       = "iceberg.catalog."
	keyURI          = keyPrefix + "uri"
	keyType         = keyPrefix + "type"
	keyWarehouse    = keyPrefix + "warehouse"
	keyToken        = keyPrefix + "token"
	keyCredential   = keyPrefix + "credential"
	keyScope        = keyPrefix + "scope"
	keyTokenServer  = keyPrefix + "oauth2-server-uri"
	keyHeader       = keyPrefix + "header."
	keyS3Endpoint   = keyPrefix + "s3.endpoint"
	keyAccessKey    = keyPrefix + "s3.access-key-id"
	keySecretKey    = keyPrefix + "s3.secret-access-key"
	keySessionToken = keyPrefix + "s3.session-token"
	keyPathStyle    = keyPrefix + "s3.path-style-access"
	keyRegion       = keyPrefix + "client.region"
)

// Keys returns the settings of an external catalog. None has a Default, which would take the place of the catalog's own.
func Keys() []connect.Key {
	return append([]connect.Key{
		{Name: keyURI, Doc: "the URL of an external REST catalog, without /v1; the built-in catalog if not set"},
		{Name: keyType, Choices: []string{"rest"}, Doc: "the kind of the external catalog"},
		{Name: keyWarehouse, Doc: "the warehouse, for a catalog that has several"},
		{Name: keyToken, Type: connect.Secret, Doc: "a fixed bearer token for the catalog"},
		{Name: keyCredential, Type: connect.Secret, Doc: "OAuth client credentials as ID:SECRET, instead of a fixed token"},
		{Name: keyScope, Doc: "the OAuth scopes to request, separated by spaces; catalog if not set"},
		{Name: keyTokenServer, Doc: "the OAuth token endpoint; the catalog's /v1/oauth/tokens if not set"},
		{Name: keyHeader, Prefix: true, Type: connect.Secret, Doc: "headers of each request to the catalog"},
		{Name: keyS3Endpoint, Doc: "the S3 server with the tables' files; Amazon S3 if not set"},
		{Name: keyAccessKey, Doc: "the access key for the tables' files"},
		{Name: keySecretKey, Type: connect.Secret, Doc: "the secret of that key"},
		{Name: keySessionToken, Type: connect.Secret, Doc: "the token of a temporary key"},
		{Name: keyPathStyle, Type: connect.Bool, Doc: "true puts the bucket in the path, false in the host name; by the server if not set"},
		{Name: keyRegion, Doc: "the region of the buckets; the catalog's, or us-east-1, if not set"},
	}, connect.TLSKeys()...)
}

// Configured reports whether the settings name an external catalog.
func Configured(c connect.Config) bool { return c[keyURI] != "" }

// Validate returns the problems of settings that connect.Settle has accepted. It does no I/O.
func Validate(c connect.Config) []connect.Problem {
	if !Configured(c) {
		return withoutCatalog(c)
	}
	_, problems := c.TLS()
	return slices.Concat(validateURLs(c), validateAuthentication(c), validateHeaders(c), validateS3(c), problems)
}

func withoutCatalog(c connect.Config) (problems []connect.Problem) {
	for _, name := range slices.Sorted(maps.Keys(c)) {
		covers := func(k connect.Key) bool { return k.Name == name || k.Prefix && strings.HasPrefix(name, k.Name) }
		if c[name] != "" && slices.ContainsFunc(Keys(), covers) {
			problems = append(problems, connect.Problemf(name, "is for an external catalog: set %s, or leave this out", keyURI)...)
		}
	}
	return problems
}

func validateURLs(c connect.Config) (problems []connect.Problem) {
	for _, key := range []string{keyURI, keyTokenServer, keyS3Endpoint} {
		why := ""
		switch u, err := web.ParseURL(c[key]); {
		case c[key] == "":
		case err != nil:
			why = err.Error()
		case u.User != nil:
			why = "has credentials in it: give them in their own settings"
		case key != keyTokenServer && strings.ContainsAny(c[key], "?#"):
			why = "takes no query: remove the ? or #, and what follows it"
		case key == keyS3Endpoint && strings.Trim(u.Path, "/") != "":
			why = "takes no path: the catalog names the bucket"
		}
		if why != "" {
			problems = append(problems, connect.Problem{Key: key, Message: why})
		}
	}
	return problems
}

func validateAuthentication(c connect.Config) (problems []connect.Problem) {
	add := func(key, message string) { problems = append(problems, connect.Problem{Key: key, Message: message}) }
	if c[keyToken] != "" && c[keyCredential] != "" {
		add(keyToken, "is a fixed token: leave it out, or else "+keyCredential)
	}
	if _, secret := clientCredentials(c); secret == "" && c[keyCredential] != "" {
		add(keyCredential, "has no secret: give ID:SECRET")
	}
	for _, key := range []string{keyScope, keyTokenServer} {
		if c[key] != "" && c[keyCredential] == "" {
			add(key, "is for OAuth: set "+keyCredential+", or leave this out")
		}
	}
	for _, key := range []string{keyToken, keyAccessKey, keySessionToken, keyRegion} {
		if !isWord(trimmed(c, key)) {
			add(key, "has a space or a line's end in it: give the value alone")
		}
	}
	return problems
}

func validateHeaders(c connect.Config) (problems []connect.Problem) {
	headers := c.Below(keyHeader)
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		why := ""
		switch lower, invalid := strings.ToLower(name), web.Validate(connect.Config{"headers." + name: headers[name]}); {
		case invalid != nil:
			why = invalid[0].Message
		case lower == "authorization" && c[keyToken]+c[keyCredential] != "":
			why = "would replace the token: leave it out, or else " + keyToken + " and " + keyCredential
		case strings.TrimPrefix(lower, "x-") == "idempotency-key": // it also makes net/http repeat a POST
			why = "would make every commit look like a repetition of the first: leave it out"
		default:
			continue
		}
		problems = append(problems, connect.Problem{Key: keyHeader + name, Message: why})
	}
	return problems
}

func validateS3(c connect.Config) []connect.Problem {
	switch {
	case c[keyAccessKey] != "" && c[keySecretKey] == "":
		return connect.Problemf(keySecretKey, "is needed with %s", keyAccessKey)
	case c[keyAccessKey] == "" && c[keySecretKey]+c[keySessionToken]+c[keyS3Endpoint] != "":
		return connect.Problemf(keyAccessKey, "is needed for S3, with %s: the node's own credentials are never used", keySecretKey)
	}
	return nil
}

// trimmed returns a setting without the line's end that a secret from a file often has.
func trimmed(c connect.Config, key string) string { return strings.TrimSpace(c[key]) }

func isWord(text string) bool { return messages.Escape(text, " ") == text }

// clientCredentials splits keyCredential. As in Apache's clients, one without a colon is only a secret.
func clientCredentials(c connect.Config) (id, secret string) {
	id, secret, both := strings.Cut(trimmed(c, keyCredential), ":")
	if !both {
		return "", id
	}
	return id, secret
}
