terraform {
  required_providers {
    docker = { source = "kreuzwerker/docker" }
  }
}

variable "image" { default = "web:1" }

provider "docker" {}

resource "docker_network" "shop" {
  name   = "shop"
  driver = "overlay"
}

resource "docker_secret" "key" {
  name = "key"
  data = base64encode("test-only")
}

resource "docker_config" "settings" {
  name = "settings"
  data = base64encode("debug=false")
}

resource "docker_service" "shop" {
  name = "shop"

  task_spec {
    container_spec {
      image = var.image
      env   = { LEVEL = "info" }

      secrets {
        secret_id   = docker_secret.key.id
        secret_name = docker_secret.key.name
        file_name   = "key"
      }

      configs {
        config_id   = docker_config.settings.id
        config_name = docker_config.settings.name
        file_name   = "/settings"
      }
    }

    networks_advanced {
      id = docker_network.shop.id
    }
  }

  mode {
    replicated { replicas = 2 }
  }

  endpoint_spec {
    ports {
      target_port    = 80
      published_port = 8080
    }
  }

  converge_config {
    delay   = "1s"
    timeout = "3m"
  }
}
