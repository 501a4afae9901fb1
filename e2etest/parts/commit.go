package parts

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"heraldlb.io/herald/internal/tools/compile"
	"heraldlb.io/herald/internal/tools/oci/gobuild"
)

// EarlierBuilds are the commits of builds that are in use, the oldest first. Tests upgrade from each, go back to it, and compare
// CRDs and Go types with it. After the first release, they are the commits of releases.
var EarlierBuilds = []string{
	"b4d1078e988a43ce13d06021f874ef2277c61c90",
	"dba37c97430f0a02268153e22ffd14a5a279654e",
	"8c27f6277603012803cb5f5be16416f705f1d4a9",
	"9a0b47ce2822ecf514482f8597fb5e6dd1ee7b4b",
	"ae753f7f233050495debb498527f7dab769d5e04",
	"a8fbc14ea8e660df3f9b99e2c426a8f349aafb1a",
}

// ErrNoCommit means that the history of a checkout does not contain a commit, for example in a shallow clone.
var ErrNoCommit = errors.New("the commit is not in this checkout's history")

// ImageTag is the tag of images of an earlier commit. Images of this checkout have another one.
const ImageTag = "previous"

const manifestName, configMapName, steeringName = "herald.yaml", "herald-configmap.yaml", "herald-steering.yaml"

// Earlier contains the images and manifests of an earlier commit.
type Earlier struct {
	Images    []string // archives of the controller and the speaker, with ImageTag
	Manifest  string   // manifests/herald.yaml, with these images
	ConfigMap string   // manifests/herald-configmap.yaml, with these images
	Steering  string   // manifests/herald-steering.yaml, with these images, if the commit has it
}

// Earlier builds Herald at a commit from the history of the checkout in root, unless it is in the user's cache. The
// commit's own tools build the images.
func (c Cache) Earlier(ctx context.Context, root, commit string) (Earlier, error) {
	var e Earlier
	if err := reaches(ctx, root, commit); err != nil {
		return e, err
	}
	label := "Herald at " + commit[:12]
	dir, err := c.once(ctx, label, "herald-v2-"+commit[:12]+"-"+runtime.GOARCH, func(dir string) error {
		src, err := os.MkdirTemp("", "herald-earlier-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(src)
		if err := CheckOut(ctx, root, commit, src); err != nil {
			return err
		}
		for _, name := range []string{manifestName, configMapName, steeringName} {
			manifest, err := os.ReadFile(filepath.Join(src, "manifests", name))
			if name == steeringName && errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err != nil {
				return err
			}
			retagged := strings.ReplaceAll(string(manifest), ":dev\n", ":"+ImageTag+"\n")
			if strings.Count(retagged, ":"+ImageTag+"\n") < 2 {
				return fmt.Errorf("manifests/%s does not name two images with the tag dev", name)
			}
			if err := os.WriteFile(filepath.Join(dir, name), []byte(retagged), 0o644); err != nil {
				return err
			}
		}
		builder := "./internal/tools/oci/mkimages"
		if _, err := os.Stat(filepath.Join(src, builder)); err != nil {
			builder = "./internal/oci/mkimages" // its path at the first of EarlierBuilds
		}
		cmd := goCommand(ctx, src, "run", "-buildvcs=false", builder, "-arch", runtime.GOARCH, "-tag", ImageTag,
			"-version", commit[:12], "-commit", commit, "-out", dir, "controller", "speaker")
		cmd.Env = append(cmd.Env, "GOFLAGS="+strings.Join(gobuild.Flags, " ")) // earlier builders set none, and would compile all modules again
		return c.Progress.Follow(cmd, "building "+label, func(lines int, _ time.Duration) string { return fmt.Sprintf("%d lines", lines) })
	})
	if err != nil {
		return e, err
	}
	e.Manifest, e.ConfigMap = filepath.Join(dir, manifestName), filepath.Join(dir, configMapName)
	e.Steering = filepath.Join(dir, steeringName)
	e.Images, err = filepath.Glob(filepath.Join(dir, "*.tar"))
	return e, err
}

// EarlierPrograms returns the directory with the controller and the speaker of a commit, for a light lab. It builds them like
// Earlier.
func (c Cache) EarlierPrograms(ctx context.Context, root, commit string) (string, error) {
	label := "Herald's programs at " + commit[:12]
	return c.once(ctx, label, "herald-programs-v1-"+commit[:12]+"-"+runtime.GOARCH, func(dir string) error {
		src := filepath.Join(dir, "src")
		if err := os.Mkdir(src, 0o755); err != nil {
			return err
		}
		defer os.RemoveAll(src)
		if err := CheckOut(ctx, root, commit, src); err != nil {
			return err
		}
		flags := append(slices.Clone(gobuild.Flags), "-buildvcs=false", "-tags=grpcnotrace", "-ldflags=-s -w")
		return compile.Build{What: label, Dir: src, Env: environment, Flags: flags, Out: dir + "/",
			Packages: []string{"./controller", "./speaker"}, Progress: c.Progress}.Run(ctx)
	})
}

// FileAt returns a file at a commit from the history of the checkout in root, or fs.ErrNotExist.
func FileAt(ctx context.Context, root, commit, path string) ([]byte, error) {
	if err := reaches(ctx, root, commit); err != nil {
		return nil, err
	}
	if git(ctx, root, "cat-file", "-e", commit+":"+path).Run() != nil {
		return nil, fmt.Errorf("%s at %s: %w", path, commit, fs.ErrNotExist)
	}
	text, err := git(ctx, root, "show", commit+":"+path).Output()
	if err != nil {
		return nil, fmt.Errorf("%s at %s: %w", path, commit, err)
	}
	return text, nil
}

// git returns a git command for a repository, which another user may own. It ignores the environment and the
// configuration of the caller: git hooks set variables that name another repository, and a user's configuration may
// sign commits or change line endings.
func git(ctx context.Context, root string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "git", slices.Concat([]string{"-C", root, "-c", "safe.directory=*"}, args)...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GIT_") })
	cmd.Env = append(cmd.Env, "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1")
	return cmd
}

// reaches returns ErrNoCommit unless the history of a checkout contains a commit.
func reaches(ctx context.Context, root, commit string) error {
	if out, err := git(ctx, root, "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		return fmt.Errorf("commit %s: %w (%v: %s); fetch all of it: git fetch --unshallow", commit, ErrNoCommit, err, bytes.TrimSpace(out))
	}
	return nil
}

// CheckOut writes the files of a commit to a directory: those under the paths, or all without a path.
func CheckOut(ctx context.Context, root, commit, to string, paths ...string) error {
	if err := reaches(ctx, root, commit); err != nil {
		return err
	}
	var archiving, unpacking bytes.Buffer // standard error
	archive := git(ctx, root, append([]string{"archive", commit}, paths...)...)
	unpack := exec.CommandContext(ctx, "tar", "-x", "-C", to)
	archive.Stderr, unpack.Stderr = &archiving, &unpacking
	files, err := archive.StdoutPipe()
	if err != nil {
		return err
	}
	unpack.Stdin = files
	if err := archive.Start(); err != nil {
		return err
	}
	err = unpack.Run()
	if err = errors.Join(err, archive.Wait()); err != nil {
		return fmt.Errorf("check out %s: %w: %s", commit, err, bytes.TrimSpace(append(archiving.Bytes(), unpacking.Bytes()...)))
	}
	return nil
}
