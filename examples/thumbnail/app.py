"""Scales the input file `image` to the event's width and writes thumbnail.png."""

from PIL import Image, ImageOps


def handler(event: dict) -> dict:
    width = event.get("width", 128)
    with Image.open("image") as file:
        image = ImageOps.exif_transpose(file).convert("RGBA" if file.has_transparency_data else "RGB")
    height = max(1, round(image.height * width / image.width))
    image.resize((width, height), Image.Resampling.LANCZOS).save("thumbnail.png")
    return {"width": width, "height": height}
