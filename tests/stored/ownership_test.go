//go:build node || integration

package stored

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/state/objectstore"
)

// ownershipSample is what a later build has added to the archive of tiered storage.
type ownershipSample struct {
	Name      string
	Ownership json.RawMessage // "STORE" stands for the URL
	Objects   []string        // below the cluster's prefix; their content does not matter
	Says      string          // in health
}

func (s ownershipSample) addTo(ctx context.Context, dir string) error {
	files, err := objectstore.Opener{}.Open(dir)
	if err != nil {
		return err
	}
	if s.Ownership != nil {
		content := bytes.ReplaceAll(s.Ownership, []byte(`"STORE"`), []byte(strconv.Quote(files.URL(ObjectsDir))))
		err = objectstore.PutBytes(ctx, files, "tiering/ownership.json", content)
	}
	for _, key := range s.Objects {
		err = errors.Join(err, objectstore.PutBytes(ctx, files, ObjectsDir+"/tiered/HG5uJhlYfVyS2jIBFT4zlA/"+key, []byte("x")))
	}
	return errors.Join(err, files.Close())
}

// Goal: ownership.json and the markers of tiered storage keep their meaning. Method: a node starts with each sample, and health must
// show its effect. They need no gate, because 0.3.0 ignores them.
func TestStoredOwnership(t *testing.T) {
	var samples []ownershipSample
	text, err := os.ReadFile("testdata/ownership-1.json")
	if err = errors.Join(err, json.Unmarshal(text, &samples)); err != nil {
		t.Fatal(err)
	}
	for _, s := range samples {
		t.Run(s.Name, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(t.TempDir(), "data")
			_, err := Unpack("testdata/4886b38d-tiered.tar.zst", dir)
			if err = errors.Join(err, s.addTo(t.Context(), dir)); err != nil {
				t.Fatal(err)
			}
			open(t, dir, func(ctx context.Context, m *cluster.Member) {
				ctx, cancel := context.WithTimeout(ctx, 45*time.Second) // before the scrub's first pass
				defer cancel()
				change := client.ConfigChange{Topic: "tiered", Set: map[string]string{"file.delete.delay.ms": "0"}}
				if err := m.Client().AlterConfigs(ctx, change); err != nil {
					t.Fatal(err)
				}
				await(t, ctx, func() error {
					state, err := m.Client().ClusterState(ctx)
					if err == nil && !strings.Contains(fmt.Sprint(state.Checks), s.Says) {
						err = fmt.Errorf("health lacks %q: %v", s.Says, state.Checks)
					}
					return err
				})
			})
		})
	}
}
