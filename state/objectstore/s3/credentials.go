package s3

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Keys sign requests.
type Keys struct {
	AccessKeyID     string
	SecretAccessKey string
	SessionToken    string    // of temporary keys
	Expires         time.Time // zero means never
}

// Credentials return the current keys. A store calls them before its first request, before the keys expire, and when the server has
// rejected the keys. They may block, and must be safe for concurrent use.
type Credentials func(ctx context.Context) (Keys, error)

// StaticKeys returns credentials that never change.
func StaticKeys(keys Keys) Credentials {
	return func(context.Context) (Keys, error) { return keys, nil }
}

const (
	credentialsTimeout = 10 * time.Second
	refreshMargin      = 5 * time.Minute // EC2 has new keys that long before the old ones expire
)

var errCredentials = errors.New("get credentials")

// keyCache adapts Credentials to minio-go, which calls it under a lock.
type keyCache struct {
	source    Credentials
	keys      Keys
	refreshAt time.Time
}

func (c *keyCache) IsExpired() bool {
	return !c.keys.Expires.IsZero() && !time.Now().Before(c.refreshAt)
}

func (c *keyCache) Retrieve() (credentials.Value, error) {
	ctx, cancel := context.WithTimeout(context.Background(), credentialsTimeout)
	defer cancel()
	keys, err := c.source(ctx)
	if err == nil && (keys.AccessKeyID == "" || keys.SecretAccessKey == "") {
		err = errors.New("the access key or its secret is empty")
	}
	if err == nil {
		c.keys = keys
	} else if !time.Now().Before(c.keys.Expires) { // otherwise the old keys outlast a failed refresh
		return credentials.Value{}, fmt.Errorf("%w: %w", errCredentials, err)
	}
	c.refreshAt = c.keys.Expires.Add(-min(refreshMargin, time.Until(c.keys.Expires)/2))
	return credentials.Value{
		AccessKeyID: c.keys.AccessKeyID, SecretAccessKey: c.keys.SecretAccessKey, SessionToken: c.keys.SessionToken,
		Expiration: c.keys.Expires, SignerType: credentials.SignatureV4,
	}, nil
}

func (c *keyCache) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return c.Retrieve()
}
