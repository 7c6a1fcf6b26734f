services:
  watcher:
    image: docker:29-cli
    command: docker events
    deploy:
      labels:
        skep.socket: viewer
