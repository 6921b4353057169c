package main

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
)

const (
	allPlatforms = "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64,windows/amd64,windows/arm64"
	home         = "https://github.com/millstream-io/millstream"
	summary      = "event streaming engine: a log, the jobs that process it, and the tools for both"
)

// release is the settings of one run. Paths are absolute.
type release struct {
	root, out, work  string // the checkout, the output folder, and a temporary folder
	tag, version     string
	platforms        []string // OS/ARCH
	binary           string   // the binary to pack; empty builds one for each platform
	goVersion        string   // of the binaries
	trim, pgo, wheel bool
	image            string // its name without a tag
	maintainer       string
	at               time.Time // the commit's time, used for every file
	dependencies     []*dependency
}

func main() {
	var r release
	flag.StringVar(&r.tag, "tag", "", "such as v1.2.3: this commit must have it, and state its version; default: the commit's tag")
	flag.StringVar(&r.version, "version", "", "such as 1.2.3-rc.1, for a build without a tag; default: the version of the tree")
	flag.StringVar(&r.out, "out", "dist", "`folder` for the files; a relative path starts at the top of the checkout")
	platforms := flag.String("platforms", "", "some of "+allPlatforms+"; else all")
	flag.StringVar(&r.binary, "binary", "", "pack this `file` and build nothing; a relative path starts at the top of the checkout")
	flag.Bool("full", false, "deprecated, and without effect: every build has all connectors")
	flag.BoolVar(&r.trim, "trimpath", true, "leave this machine's paths out; false uses what an ordinary build has compiled")
	flag.BoolVar(&r.pgo, "pgo", true, "optimize with "+profile+", which compiles every package again")
	flag.BoolVar(&r.wheel, "wheel", true, "build the Python wheel, which needs python3 with pip")
	flag.StringVar(&r.image, "image", "millstream", "`name` of the image; its tag is the version")
	flag.StringVar(&r.maintainer, "maintainer", "The Millstream authors <millstream@example.invalid>", "of the Debian package")
	flag.Parse()
	if err := r.run(*platforms); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func (r *release) run(platforms string) (err error) {
	if err := r.resolveFlags(platforms); err != nil {
		return err
	}
	if err := r.findDependencies(); err != nil {
		return err
	}
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	if r.work, err = os.MkdirTemp("", "millstream-release-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(r.work)) }()
	if err := r.packPortable(); err != nil { // first, because the builds take minutes
		return err
	}
	for _, platform := range r.platforms {
		if err := r.pack(platform); err != nil {
			return fmt.Errorf("%s: %w", platform, err)
		}
	}
	return r.write(r.prefix()+"checksums.txt", r.checksums)
}

// resolveFlags fills in defaults, and rejects invalid flags before anything is built.
func (r *release) resolveFlags(platforms string) (err error) {
	if flag.NArg() > 0 {
		return fmt.Errorf("%q is not an option; see -help", flag.Arg(0))
	}
	if r.root, err = filepath.Abs(filepath.Join("..", "..")); err != nil {
		return err
	}
	if _, err := os.Stat(r.path(unitFile)); err != nil {
		return errors.New("run it in cmd/release: go run -C cmd/release . OPTIONS")
	}
	r.out, r.version = r.path(r.out), strings.TrimPrefix(r.version, "v")
	if err := r.resolveTag(); err != nil {
		return err
	}
	if r.binary != "" {
		r.binary = r.path(r.binary)
		err = r.inspectBinary(platforms)
	} else {
		err = r.inspectTree(platforms)
	}
	switch {
	case err != nil:
		return err
	case !versions.MatchString(r.version):
		return fmt.Errorf("%q is not a version such as 1.2.3 or 1.2.3-rc.1: give -version", r.version)
	case strings.ContainsAny(r.maintainer, "\r\n"):
		return errors.New("-maintainer is not one line")
	}
	if _, err := name.NewTag(r.image + ":" + r.version); err != nil {
		return fmt.Errorf("-image %q is not an image name without a tag: %w", r.image, err)
	}
	r.at = time.Now() // outside a git checkout there is no commit time
	if out, err := r.output("git", "log", "-1", "--format=%ct"); err == nil {
		if seconds, err := strconv.ParseInt(out, 10, 64); err == nil {
			r.at = time.Unix(seconds, 0)
		}
	}
	r.at = r.at.UTC().Truncate(time.Second)
	return nil
}

// path makes a path absolute, relative to the top of the checkout.
func (r *release) path(p string) string {
	if filepath.IsAbs(p) {
		return p
	}
	return filepath.Join(r.root, p)
}

// packPortable writes the files that belong to no platform.
func (r *release) packPortable() error {
	if r.wheel {
		if err := r.write(r.wheelName(), r.pythonWheel); err != nil {
			return err
		}
	}
	return errors.Join(r.write(r.chartName(), r.chart), r.write(r.prefix()+"dependencies.csv", r.dependencyList))
}

// pack writes the files of one platform.
func (r *release) pack(platform string) error {
	p, err := r.program(platform)
	if err != nil {
		return err
	}
	target := r.prefix() + p.os + "_" + p.arch
	if p.os == "windows" {
		return r.write(target+".zip", func(w io.Writer) error { return r.zip(w, p) })
	}
	if err := r.write(target+".tar.gz", func(w io.Writer) error { return r.tarGz(w, p) }); err != nil || p.os != "linux" {
		return err
	}
	if err := r.write(r.prefix()+p.arch+".deb", func(w io.Writer) error { return r.debian(w, p) }); err != nil {
		return err
	}
	return r.write(target+".image.tar", func(w io.Writer) error { return r.containerImage(w, p) })
}

// prefix returns the prefix of the file names, except those that pip and helm prescribe.
func (r *release) prefix() string { return "millstream_" + r.version + "_" }

// write writes a file atomically, and prints its name.
func (r *release) write(file string, fill func(io.Writer) error) error {
	path, part := filepath.Join(r.out, file), filepath.Join(r.out, "."+file)
	f, err := os.Create(part)
	if err != nil {
		return err
	}
	if err := errors.Join(fill(f), f.Close()); err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", file, err), os.Remove(part))
	}
	fmt.Println(path)
	return os.Rename(part, path)
}

// checksums lists the files of this version as sha256sum does, including those of earlier runs for other platforms.
func (r *release) checksums(w io.Writer) error {
	all, err := os.ReadDir(r.out)
	if err != nil {
		return err
	}
	for _, f := range all {
		ours := strings.HasPrefix(f.Name(), r.prefix()) || f.Name() == r.chartName() || f.Name() == r.wheelName()
		if !ours || f.IsDir() || strings.HasPrefix(f.Name(), r.prefix()+"checksums") {
			continue
		}
		content, err := os.ReadFile(filepath.Join(r.out, f.Name()))
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(w, "%x  %s\n", sha256.Sum256(content), f.Name()); err != nil {
			return err
		}
	}
	return nil
}
