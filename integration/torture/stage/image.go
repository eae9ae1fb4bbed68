//go:build linux

package stage

import (
	"os"
	"syscall"
)

// SaveImage copies the server's files, as a snapshot of its disk would. A server has one image.
func (s *Server) SaveImage() error {
	s.Freeze()
	defer s.Signal(syscall.SIGCONT)
	return os.CopyFS(s.imageDir(), os.DirFS(s.dir))
}

// RestoreImage kills the server, and replaces its files with those of SaveImage.
func (s *Server) RestoreImage() error {
	s.Kill()
	if err := s.Wipe(); err != nil {
		return err
	}
	return os.CopyFS(s.dir, os.DirFS(s.imageDir()))
}

func (s *Server) imageDir() string { return s.dir + ".image" }
