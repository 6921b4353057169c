package cli

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cmd/millstream/awsconfig"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	objectStoreKey = "object_store.url"
	s3SecretKey    = "s3.secret_access_key"
)

// objectStoreSettings configure tiered storage.
var objectStoreSettings = []setting{
	textSetting(objectStoreKey, "where tiered topics keep their history: s3://BUCKET/PREFIX, or a folder that all nodes share",
		func(c *serverConfig) *string { return &c.objectStoreURL }),
	{"object_store.cache_bytes", "1073741824", "disk space for the cache of remote segments, in bytes",
		func(c *serverConfig, v string) error { return takeInt64(&c.member.ObjectStore.CacheBytes, v) }},
	{"object_store.scrub_rate", "262144", "bytes of remote segments that the node verifies per second; 0 is none", takeRemoteScrubRate},
	{takeOverKey, "", takeOverHelp, func(c *serverConfig, v string) (err error) {
		c.member.ObjectStore.TakeOver, err = parseTakeOver(v)
		return err
	}},
	textSetting(keyFileKey, "file with the keys that encrypt tiered segments and backups; millstream secure key creates it",
		func(c *serverConfig) *string { return &c.member.ObjectStore.KeyFile }),
	{allowPlaintextKey, "false", "with a key file, also read the unencrypted objects from before it",
		func(c *serverConfig, v string) error { return takeBool(&c.member.ObjectStore.AllowPlaintext, v) }},
}

const (
	takeOverKey  = "object_store.take_over"
	takeOverFlag = "object-store-take-over"
	takeOverHelp = "the present time, to take the tiered objects over from another copy of this cluster"
)

func parseTakeOver(v string) (time.Time, error) {
	at, err := time.Parse(time.RFC3339, v)
	if err != nil && v != "" {
		return at, fmt.Errorf("%q is no time such as %s", v, time.Now().UTC().Format(time.RFC3339))
	}
	return at, nil
}

func takeRemoteScrubRate(c *serverConfig, v string) error {
	rate := &c.member.ObjectStore.ScrubRate
	err := takeInt64(rate, v)
	if *rate < 0 {
		return fmt.Errorf("%q is negative", v)
	} else if *rate == 0 {
		*rate = -1 // in the Config, zero means the default
	}
	return err
}

// s3Settings apply to every s3:// URL. Those that are empty fall back to AWS's variables and profiles.
var s3Settings = []setting{
	textSetting("s3.endpoint", "URL of the S3 server; empty is AWS_ENDPOINT_URL, or Amazon S3",
		func(c *serverConfig) *string { return &c.s3.Endpoint }),
	textSetting("s3.region", "region of the buckets; empty is AWS_REGION, or us-east-1",
		func(c *serverConfig) *string { return &c.s3.Region }),
	choiceSetting("s3.addressing", "where requests name the bucket", []string{"auto", "path", "virtual"},
		func(c *serverConfig) *string { return &c.s3.Addressing }),
	textSetting("s3.ca", "PEM file with the authority of the S3 server's certificate; empty is AWS_CA_BUNDLE, or the system's",
		func(c *serverConfig) *string { return &c.s3.CA }),
	textSetting("s3.access_key_id", "access key for S3; empty is AWS_ACCESS_KEY_ID, or that of the profile",
		func(c *serverConfig) *string { return &c.s3.AccessKeyID }),
	{s3SecretKey, "", "secret of s3.access_key_id, or " + inFile + "PATH", func(c *serverConfig, v string) (err error) {
		if file, ok := strings.CutPrefix(v, inFile); ok {
			v, err = readSecret(file)
		}
		c.s3.SecretAccessKey = v
		return err
	}},
	textSetting("s3.profile", "profile in ~/.aws; empty is AWS_PROFILE, or default", func(c *serverConfig) *string { return &c.s3.Profile }),
	choiceSetting("s3.role", "use an IAM role instead of keys", awsconfig.Roles, func(c *serverConfig) *string { return &c.s3.Role }),
}

// choiceSetting is a textSetting that is empty or one of the choices.
func choiceSetting(key, help string, choices []string, to func(*serverConfig) *string) setting {
	list := strings.Join(choices, ", ")
	return setting{key, "", help + ": " + list, func(c *serverConfig, v string) error {
		if *to(c) = v; v != "" && !slices.Contains(choices, v) {
			return fmt.Errorf("%q is none of %s", v, list)
		}
		return nil
	}}
}

// objectDrivers returns the drivers of this program.
func (s *shell) objectDrivers(settings awsconfig.Settings) []objectstore.Driver {
	return []objectstore.Driver{awsconfig.Driver(settings, s.env)}
}

// s3Flags are the options of a command that opens a store itself.
func s3Flags() (flags []urfave.Flag) {
	for _, k := range s3Settings {
		flags = append(flags, k.option())
	}
	return flags
}

// s3Options reads s3Flags and their MILLSTREAM_ variables, and returns them both as strings by key and parsed.
func (s *shell) s3Options(c *urfave.Context) (map[string]string, awsconfig.Settings, error) {
	given, config := map[string]string{}, &serverConfig{}
	for _, k := range s3Settings {
		o := origin{setting: k, given: s.env(k.env()), from: "environment " + k.env()}
		if c.IsSet(k.flag()) {
			o.given, o.from = k.optionValue(c), "option --"+k.flag()
		}
		err := o.checkSecret()
		if err == nil {
			err = k.take(config, o.given)
		}
		if err != nil {
			return nil, config.s3, usage("invalid %s (%s)", k.key, o.from).because("%v", err)
		}
		given[k.key] = o.given
	}
	return given, config.s3, nil
}

func devObjectStoreFlags() []urfave.Flag {
	return append([]urfave.Flag{&urfave.StringFlag{
		Name: "object-store-url", Usage: "keep the history of tiered topics at `URL`, or nowhere; by default in the folder objects of --data",
	}, &urfave.StringFlag{Name: takeOverFlag, Usage: takeOverHelp}}, s3Flags()...)
}

// devObjectStore returns the store of dev, and what removes a temporary one. A folder is created by the first upload.
func devObjectStore(c *urfave.Context) (location string, remove func()) {
	switch {
	case c.IsSet("object-store-url"):
		return c.String("object-store-url"), func() {}
	case c.String("data") != "":
		return filepath.Join(c.String("data"), "objects"), func() {}
	}
	location = filepath.Join(os.TempDir(), "millstream-objects-"+strings.ToLower(rand.Text()))
	return location, func() { _ = os.RemoveAll(location) } // it is among temporary files
}

// noteObjectStore prints one line of dev's start-up message, aligned by label.
func (s *shell) noteObjectStore(label, location string) {
	if location != "" {
		s.notef("  %s%s (history of topics with remote.storage.enable=true)", label, printable(location))
	}
}
