package s3

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Goal: keys are cached, renewed before they expire, and used through a failed renewal until then. Method: keys that last an hour
// and are named after their minute, in fake time.
func TestKeysAreRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failure error
		cache := credentials.New(&keyCache{source: func(context.Context) (Keys, error) {
			return Keys{AccessKeyID: time.Now().UTC().Format("15:04"), SecretAccessKey: "secret", Expires: time.Now().Add(time.Hour)}, failure
		}})
		down := errors.New("down")
		for _, step := range []struct {
			minutes int
			failure error
			want    string
		}{{0, nil, "00:00"}, {54, nil, "00:00"}, {2, nil, "00:56"}, {58, down, "00:56"}, {3, down, ""}, {0, nil, "01:57"}} {
			<-time.After(time.Duration(step.minutes) * time.Minute)
			failure = step.failure
			if got, err := cache.GetWithContext(nil); got.AccessKeyID != step.want || (err != nil) != (step.want == "") {
				t.Fatalf("%+v: got %q, %v", step, got.AccessKeyID, err)
			}
		}
	})
}
