package mongodb

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/millstream-io/millstream/topology/connect"
)

const (
	keyURI      = "connection.uri"
	selectLimit = 10 * time.Second
	closeLimit  = 2 * time.Second
)

func connectionKeys() []connect.Key {
	return append([]connect.Key{
		{Name: keyURI, Type: connect.Secret, Required: true, Doc: "mongodb://HOST:PORT,… or mongodb+srv://NAME"},
		{Name: "connection.user", Doc: "the user, instead of the one in the URI"},
		{Name: "connection.password", Type: connect.Secret, Doc: "the password of connection.user"},
		{Name: "database", Required: true, Doc: "the name of the database"},
		{Name: "timeout.ms", Type: connect.Duration, Default: "120000", Min: 1000, Doc: "the timeout for one batch"},
	}, connect.TLSKeys()...)
}

var (
	// uriForm restricts URIs so that the driver can parse the hosts and the options in only one way.
	uriForm = regexp.MustCompile(`^mongodb(\+srv)?://(?:[^@/?]*@)?[\w.:,\[\]-]+(?:/[\w%.-]*)?(?:\?([^@?]*))?$`)
	errURI  = errors.New("is not a URI such as mongodb://USER:PASSWORD@HOST:27017/?replicaSet=NAME; " +
		"a password with / ? : @ or % in it goes into connection.password")

	// taken lists the accepted options of a URI, each with its allowed values; an empty list allows any.
	taken = map[string][]string{
		"replicaset": nil, "authsource": nil, "directconnection": nil, "loadbalanced": nil, "appname": nil, "compressors": nil,
		"tls": nil, "ssl": nil, "tlsinsecure": nil, "retrywrites": nil, "retryreads": nil, "srvservicename": nil,
		"connecttimeoutms": nil, "serverselectiontimeoutms": nil, "w": {"majority"}, "readpreference": {"primary"},
		"authmechanism": {"scram-sha-1", "scram-sha-256", "mongodb-x509", "plain"},
	}
)

func checkURI(uri string) error {
	parts := uriForm.FindStringSubmatch(uri)
	if parts == nil {
		return errURI
	}
	for option := range strings.FieldsFuncSeq(parts[2], func(r rune) bool { return r == '&' || r == ';' }) {
		name, value, _ := strings.Cut(option, "=")
		if values, ok := taken[strings.ToLower(name)]; !ok {
			return fmt.Errorf("has the option %.40q, which is not supported; certificates go into tls.ca, tls.cert and tls.key", name)
		} else if values != nil && !slices.Contains(values, strings.ToLower(value)) {
			return fmt.Errorf("takes the option %s only as %s", name, strings.Join(values, ", "))
		}
	}
	// The driver's error may reveal the password, and the driver would resolve a +srv name.
	if parts[1] == "" && options.Client().ApplyURI(uri).Validate() != nil {
		return errURI
	}
	return nil
}

func validateConnection(c connect.Config) []connect.Problem {
	_, problems := c.TLS()
	if err := checkURI(strings.TrimSpace(c[keyURI])); err != nil {
		problems = append(problems, connect.Problem{Key: keyURI, Message: err.Error()})
	}
	if name := c["database"]; len(name) > 63 || strings.ContainsAny(name, "/\\. \"$\x00") {
		problems = append(problems, connect.Problem{Key: "database", Message: `takes at most 63 bytes, without spaces and / \ . " $`})
	}
	if c["connection.password"] != "" && c["connection.user"] == "" {
		problems = append(problems, connect.Problem{Key: "connection.user", Message: "is needed with connection.password"})
	}
	return problems
}

// dialer always uses TCP, since the driver treats every address that ends in "sock" as a file.
type dialer func(ctx context.Context, network, address string) (net.Conn, error)

func (d dialer) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return d(ctx, "tcp", address)
}

// discardLog discards the driver's log, which the environment could enable and which reveals documents.
type discardLog struct{}

func (discardLog) Info(int, string, ...any)    {}
func (discardLog) Error(error, string, ...any) {}

// connection is the client of one task attempt.
type connection struct {
	*mongo.Database

	timeout time.Duration
}

func (c *connection) open(ctx context.Context, t connect.Task) error {
	if problems := validateConnection(t.Config); problems != nil {
		return connect.Fatal(problems[0])
	}
	o := options.Client().SetServerSelectionTimeout(selectLimit).SetAppName("millstream").ApplyURI(strings.TrimSpace(t.Config[keyURI]))
	if o.Validate() != nil {
		return errors.New("the name in connection.uri has no SRV record that can be used, or an option has a wrong value")
	}
	// OCSP would fetch the URLs in a certificate, bypassing Dial.
	o.SetDialer(dialer(t.Dial)).SetDisableOCSPEndpointCheck(true).SetLoggerOptions(options.Logger().SetSink(discardLog{}))
	o.SetWriteConcern(writeconcern.Majority()).SetServerMonitoringMode(options.ServerMonitoringModePoll).SetMaxPoolSize(2)
	if secure, _ := t.Config.TLS(); secure.RootCAs != nil || secure.Certificates != nil {
		secure.InsecureSkipVerify = o.TLSConfig != nil && o.TLSConfig.InsecureSkipVerify
		o.SetTLSConfig(secure)
	}
	if user := t.Config["connection.user"]; user != "" {
		login := options.Credential{AuthSource: authSource(t.Config[keyURI])}
		if o.Auth != nil {
			login = *o.Auth
		}
		login.Username, login.Password, login.PasswordSet = user, t.Config["connection.password"], t.Config["connection.password"] != ""
		o.SetAuth(login)
	}
	client, err := mongo.Connect(o)
	if err != nil {
		return fmt.Errorf("connect to MongoDB: %w", err)
	}
	c.Database, c.timeout = client.Database(t.Config["database"]), t.Config.Duration("timeout.ms")
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	if err := client.Ping(ctx, nil); err != nil {
		return fmt.Errorf("connect to MongoDB: %w", err)
	}
	return nil
}

var authSourceOption = regexp.MustCompile(`(?i)[?&;]authSource=([^&;\s]+)`)

// authSource returns the option that the driver drops from a URI without a user.
func authSource(uri string) string {
	if m := authSourceOption.FindStringSubmatch(uri); m != nil {
		return m[1]
	}
	return ""
}

// latest returns a collection whose reads see everything that the primary has applied.
func (c *connection) latest(name string) *mongo.Collection {
	return c.Collection(name, options.Collection().SetReadConcern(readconcern.Local()))
}

func (c *connection) close() error {
	if c.Database == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeLimit)
	defer cancel()
	client := c.Client()
	c.Database = nil
	return client.Disconnect(ctx)
}

func isDenied(err error) bool {
	const unauthorized = 13
	e, ok := errors.AsType[mongo.CommandError](err)
	return ok && (e.Code == unauthorized || e.Name == "AtlasError")
}

func checkCollection(name string) error {
	if name == "" || len(name) > 190 || strings.ContainsAny(name, "$\x00") || strings.HasPrefix(name, "system.") || name[0] == '.' {
		return fmt.Errorf("%.80q cannot be the name of a collection: it has 1 to 190 bytes, no $, and no . or system. at its beginning", name)
	}
	return nil
}
